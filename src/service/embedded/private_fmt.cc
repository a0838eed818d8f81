// Compiles fmt's functions into the library, where a service's own fmt cannot replace them.
//
// Without optimisation, the compiler emits each function that these calls reach, whatever the
// version of fmt. The linker then takes these copies for all other files too.
#undef FMT_SHARED
#define FMT_HEADER_ONLY
#include <fmt/format.h>

#include <cstdio>
#include <iterator>
#include <string>

namespace outrider {

void reach_all_of_fmt(std::FILE* file, std::string& text) {
  fmt::format_to(std::back_inserter(text), "{}", fmt::format("{} {}", 1.0, 1.0F));
  fmt::print(file, "{}", text);
}

}  // namespace outrider
