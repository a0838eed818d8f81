#include "postgres/snapshot/row_order.h"

#include <fmt/format.h>

#include "base/hex.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/timestamp_text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// What stands for NULL, which a row comparison would leave out; null for a type that cannot sort.
const char* lowest_value(const Column& column) {
  switch (column.type_oid) {
    case kInt2Oid:
    case kInt4Oid:
    case kInt8Oid:
    case kNumericOid:
      return "-9223372036854775807";
    case kDateOid:
    case kTimestampOid:
    case kTimestamptzOid:
      return "'-infinity'";
    case kUuidOid:
      return "'00000000-0000-0000-0000-000000000000'";
    case kTextOid:
    case kVarcharOid:
    case kBpcharOid:
      return "'' COLLATE \"C\"";
    default:
      return nullptr;
  }
}

/// The 64-bit id of the transaction that wrote the row, which is the same in every snapshot.
std::string writer_sql(const PagedTable& table) {
  return fmt::format(
      "({next} - (({next} - {table}.xmin::text::bigint) & 4294967295))",
      fmt::arg(
          "next",
          "(SELECT pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())::text::bigint)"),
      fmt::arg("table", quote_always(table.name.table)));
}

std::uint64_t rank_of_number(std::optional<std::int64_t> number) {
  return number ? static_cast<std::uint64_t>(*number) ^ (std::uint64_t{1} << 63U) : 0;
}

std::uint64_t rank_of_time(std::optional<WallTime> time) {
  return time ? rank_of_number(time->time_since_epoch().count()) : 0;
}

std::uint64_t rank_of_bytes(std::string_view bytes) {
  std::uint64_t rank = 0;
  for (std::size_t i = 0; i < sizeof(rank); ++i) {
    rank = rank << 8U | (i < bytes.size() ? static_cast<unsigned char>(bytes[i]) : 0U);
  }
  return rank;
}

}  // namespace

RowOrder RowOrder::of(const PipelineConfig& pipeline) {
  const SourceConfig& source = pipeline.source;
  return {pipeline.delivery.order_by, pipeline.cleanup.time_column,
          source.mode == SourceMode::polling ? source.polling.order_by : ""};
}

Result<std::optional<std::size_t>> RowOrder::column_of(const PagedTable& table) const {
  TableDescription sortable = table.description;
  std::erase_if(sortable.columns, [](const ColumnTraits& column) {
    return lowest_value({column.name, column.type}) == nullptr;
  });
  const ColumnTraits* column = named.empty() ? sortable.order(polled, time) : sortable.find(named);
  if (column != nullptr) return find_column(table.columns, column->name);
  if (named.empty()) return std::nullopt;
  return fail(ErrorKind::configuration,
              fmt::format("table {} has no column \"{}\" that is a number, a time, a UUID or text",
                          quote_table_name(table.name), named),
              "correct delivery.order_by, or remove it");
}

bool RowOrder::ties_transactions(const PagedTable& table) const {
  const std::optional<std::size_t> column = column_of(table).value_or(std::nullopt);
  return !column || column == find_column(table.columns, time);
}

// A text key goes by its collation, and this order by bytes.
bool RowOrder::follows_key(const PagedTable& table) const {
  const std::optional<std::size_t> column = column_of(table).value_or(std::nullopt);
  return column == table.key.front() && !ties_transactions(table) &&
         !table.description.columns[*column].is_text();
}

Result<> RowOrder::apply_to(PagedTable& table) const {
  OUTRIDER_TRY(const std::optional<std::size_t> index, column_of(table));
  if (!index) {
    table.sort = writer_sql(table);
    table.sorted_by = "xmin";
    return {};
  }
  const Column& column = table.columns[*index];
  table.sort = fmt::format("coalesce({}.{}, {})", quote_always(table.name.table),
                           quote_always(column.name), lowest_value(column));
  table.sorted_by = fmt::format("{} {}", column.name, column.type_oid);
  return {};
}

std::uint64_t rank_of(const Column& column, std::string_view text) {
  switch (column.type_oid) {
    case kInt2Oid:
    case kInt4Oid:
    case kInt8Oid:
    case kNumericOid:
      return rank_of_number(parse_number(text.substr(0, text.find('.'))));
    case kTimestamptzOid:
      return rank_of_time(parse_timestamptz(text));
    case kTimestampOid:
      return rank_of_time(parse_timestamp(text));
    case kDateOid:
    case kUuidOid:
      return rank_of_bytes(from_hex(replace_all(std::string(text), "-", "")));
    default:
      return rank_of_bytes(text);
  }
}

}  // namespace outrider
