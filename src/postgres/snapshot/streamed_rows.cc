#include "postgres/snapshot/streamed_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <numeric>
#include <utility>

#include "base/parse_number.h"
#include "core/route/outbox_layout.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider {
namespace {

std::vector<std::size_t> content_columns(const PagedTable& table, const OutboxConfig& outbox,
                                         const RouteConfig& route) {
  const Result<OutboxLayout> layout = find_outbox_layout(table.columns, outbox, route);
  if (!layout) {
    std::vector<std::size_t> all(table.columns.size());
    std::iota(all.begin(), all.end(), 0);
    return all;
  }
  std::vector<std::size_t> content = {layout->id, layout->column_of(layout->payload)};
  if (layout->aggregate_id) content.push_back(layout->column_of(*layout->aggregate_id));
  return content;
}

/// Serialises a row for hashing. `value_of` gives the value of one of `columns`.
template <typename ValueOf>
std::string row_text(const QualifiedName& table, const std::string& member,
                     const std::vector<std::size_t>& columns, ValueOf value_of) {
  std::string text = fmt::format("{} {}", quote_table_name(table), member);
  for (const std::size_t column : columns) {
    const ColumnValue& value = value_of(column);
    if (value.state != ColumnValue::State::text) {
      fmt::format_to(std::back_inserter(text), " {}", column);
    } else {
      fmt::format_to(std::back_inserter(text), " {}:{}:{}", column, value.text.size(), value.text);
    }
  }
  return text;
}

}  // namespace

StreamedRows::StreamedRows(const std::vector<PagedTable>& tables, const SnapshotProgress& progress,
                           const OutboxConfig& outbox, const RouteConfig& route,
                           std::string directory)
    : digests_(std::move(directory)) {
  for (std::size_t i = progress.table; i < tables.size(); ++i) {
    if (progress.tables[i].until.empty()) continue;
    tables_.emplace(tables[i].name, Table{tables[i], progress.tables[i].until,
                                          content_columns(tables[i], outbox, route)});
  }
}

Result<> StreamedRows::add(const Insert& insert) {
  const Relation& relation = *insert.relation;
  const auto found = tables_.find(insert.root != nullptr ? *insert.root : relation.name);
  if (insert.change != nullptr || found == tables_.end() || is_beyond(found->second, insert)) {
    return {};
  }
  Table& table = found->second;
  const std::optional<Likeness> likeness = likeness_of(table, relation);
  if (!likeness) {
    unrecognised_.insert(found->first);
    return {};
  }
  if (std::ranges::count(table.likenesses, *likeness) == 0) table.likenesses.push_back(*likeness);
  const auto value_of = [&](std::size_t column) -> const ColumnValue& {
    return insert.values[*find_column(relation.columns, table.paged.columns[column].name)];
  };
  const std::string member = likeness->with_member ? quote_table_name(relation.name) : "";
  return digests_.add(row_text(found->first, member, likeness->columns, value_of));
}

/// Returns whether the inserted row's key is past the last key that the snapshot reads. Such a row
/// cannot be published twice and is not recorded, so increasing keys cost no memory or disk.
bool StreamedRows::is_beyond(const Table& table, const Insert& insert) {
  const Column& first = table.paged.columns[table.paged.key.front()];
  const std::string_view value =
      insert.text_or_empty(find_column(insert.relation->columns, first.name));
  if (first.type_oid == kUuidOid) return value > table.until.front();
  if (first.type_oid != kInt8Oid && first.type_oid != kInt4Oid) return false;
  const std::optional<std::int64_t> number = parse_number(value);
  return number && number > parse_number(table.until.front());
}

// Chooses the columns that match streamed rows to snapshot rows. A unique UUID key is enough. Any
// other key may repeat, in this table or in one that has since taken its name, so the event's
// content is compared too. Other columns are ignored, because applications update them.
std::optional<StreamedRows::Likeness> StreamedRows::likeness_of(const Table& table,
                                                                const Relation& relation) {
  const PagedTable& paged = table.paged;
  const auto streamed = [&](std::size_t column) {
    return find_column(relation.columns, paged.columns[column].name).has_value();
  };
  // Do not compare partition names if the publication sends all rows under the root table's name.
  Likeness likeness{{}, paged.shared_keys && !(paged.partitioned && relation.name == paged.name)};
  // If the stream lacks a unique-key column (generated or unpublished), match streamed rows to
  // snapshot rows by the event's id, key and payload instead.
  if (!std::ranges::all_of(paged.key, streamed)) {
    if (!std::ranges::all_of(table.content, streamed)) return std::nullopt;
    likeness.columns = table.content;
    return likeness;
  }
  likeness.columns = paged.key;
  const auto is_uuid = [&](std::size_t column) {
    return paged.columns[column].type_oid == kUuidOid;
  };
  if (!paged.shared_keys && std::ranges::any_of(paged.key, is_uuid)) return likeness;
  for (const std::size_t column : table.content) {
    // Do not compare a column whose type differs between stream and snapshot, since equal values
    // may print differently.
    if (std::ranges::count(relation.columns, paged.columns[column]) > 0) {
      likeness.columns.push_back(column);
    }
  }
  return likeness;
}

Result<std::uint64_t> StreamedRows::remove_from(const PagedTable& table, QueryResult& page) const {
  const auto found = tables_.find(table.name);
  if (found == tables_.end() || found->second.likenesses.empty()) return 0;
  std::vector<ColumnValue> values;
  std::size_t kept = 0;
  for (std::size_t row = 0; row < page.rows.size(); ++row) {
    std::string member;
    // Requote the partition's or child's name, so that it hashes as it did for the streamed row.
    if (table.shared_keys) {
      const Result<QualifiedName> name = parse_table_name(member_name_of(table, page, row));
      member = name ? quote_table_name(*name) : "";
    }
    values_of(table, page, row, values);
    OUTRIDER_TRY(const bool streamed, has(found->second, member, values));
    if (!streamed) page.rows[kept++].swap(page.rows[row]);
  }
  const std::uint64_t removed = page.rows.size() - kept;
  page.rows.resize(kept);
  return removed;
}

Result<bool> StreamedRows::has(const Table& table, const std::string& member,
                               const std::vector<ColumnValue>& values) const {
  const auto value_of = [&](std::size_t column) -> const ColumnValue& { return values[column]; };
  for (const Likeness& likeness : table.likenesses) {
    Result<bool> found = digests_.contains(
        row_text(table.paged.name, likeness.with_member ? member : "", likeness.columns, value_of));
    if (!found || *found) return found;
  }
  return false;
}

}  // namespace outrider
