#include "postgres/cleanup/cleanup_facts.h"

#include <fmt/format.h>

namespace outrider {

std::string TimeColumn::stamp() const { return fmt::format("{}.{}.{}", number, type, altered_by); }

}  // namespace outrider
