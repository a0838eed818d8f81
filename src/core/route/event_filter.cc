#include "core/route/event_filter.h"

#include <algorithm>
#include <utility>

#include "base/murmur2.h"
#include "base/text.h"
#include "core/route/column_plan.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

bool type_matches(std::string_view pattern, std::string_view type) {
  std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == type;
  if (!type.starts_with(pattern.substr(0, star))) return false;
  // The earliest place of each part leaves the most room for the parts after it.
  for (std::size_t taken = star;;) {
    type.remove_prefix(taken);
    pattern.remove_prefix(star + 1);
    star = pattern.find('*');
    if (star == std::string_view::npos) return type.ends_with(pattern);
    const std::size_t at = type.find(pattern.substr(0, star));
    if (at == std::string_view::npos) return false;
    taken = at + star;
  }
}

const RouterColumn* router_type_column(const OutboxConfig& outbox) {
  const auto found =
      std::ranges::find(outbox.router_columns, "table.field.event.type", &RouterColumn::property);
  return found == outbox.router_columns.end() ? nullptr : &*found;
}

}  // namespace

bool selects(const FilterConfig& filter, std::string_view event_type) {
  const auto matches = [event_type](const std::string& pattern) {
    return type_matches(pattern, event_type);
  };
  return (filter.include.empty() || std::ranges::any_of(filter.include, matches)) &&
         std::ranges::none_of(filter.exclude, matches);
}

std::uint32_t filter_digest(const OutboxConfig& outbox) {
  if (outbox.filter.empty() && !outbox.skip_replicated) return 0;
  const RouterColumn* routed = router_type_column(outbox);
  // A sum does not depend on the order of the patterns.
  std::uint32_t digest = murmur2(routed != nullptr ? routed->column : outbox.columns.event_type);
  for (const std::string& pattern : outbox.filter.include) digest += murmur2('+' + pattern);
  for (const std::string& pattern : outbox.filter.exclude) digest += murmur2('-' + pattern);
  if (outbox.skip_replicated) digest += murmur2("replicated");
  return digest | 1U;
}

std::uint32_t selection_digest(const OutboxConfig& outbox) {
  return filter_digest(outbox) ^
         murmur2(join(outbox.tables, ",") + ';' + join(outbox.exclude_tables, ","));
}

std::optional<TypePlace> find_type_place(std::span<const Column> columns,
                                         const OutboxConfig& outbox) {
  const RouterColumn* routed = router_type_column(outbox);
  std::optional<std::size_t> index = routed != nullptr
                                         ? find_router_column(columns, *routed)
                                         : find_named_columns(columns, outbox.columns).event_type;
  if (index) return TypePlace{columns[*index].name};
  std::optional<ColumnPath> path = parse_column_path(outbox.columns.event_type);
  if (path && !path->members.empty()) index = find_column(columns, path->column);
  if (!index || columns[*index].type_oid != kJsonbOid) return std::nullopt;
  return TypePlace{std::move(path->column), std::move(path->members)};
}

}  // namespace outrider
