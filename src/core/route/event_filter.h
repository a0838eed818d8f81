// Decides which events a pipeline selects, by filter.include and filter.exclude.
//
// An event is selected if its type matches a pattern of `include`, or that list is empty, and no
// pattern of `exclude`. In a pattern `*` stands for any text, and letter case counts. A NULL type
// is the empty text. postgres/client/filter_sql.h says the same in SQL. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "core/model/change.h"

namespace outrider {

bool selects(const FilterConfig& filter, std::string_view event_type);

/// Changes with the patterns and with the column that they apply to; zero without a filter. It is
/// stored in checkpoints, so the formula must never change.
std::uint32_t filter_digest(const OutboxConfig& outbox);
/// Changes with the tables too. It is stored with the receipts.
std::uint32_t selection_digest(const OutboxConfig& outbox);

/// A column, and the names that lead to a member inside it.
struct TypePlace {
  std::string column;
  std::vector<std::string> members = {};
};

/// Where SQL can read the event type. It can take a member only from jsonb, since any other column
/// may hold a value on which the whole statement fails.
std::optional<TypePlace> find_type_place(std::span<const Column> columns,
                                         const OutboxConfig& outbox);

}  // namespace outrider
