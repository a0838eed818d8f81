#include "service/admin/key_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/snapshot/row_order.h"
#include "service/pipeline/dsn_provider.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

/// The client waits this much longer than the server, so that the server's timeout comes first.
constexpr std::chrono::seconds kCancelWait{2};

/// Returns a column of the row `o`, or a JSON member in one, as the relay's events spell it.
std::string spelled_sql(const std::vector<Column>& columns, const OutboxLayout& layout,
                        std::size_t index) {
  const Column& column = columns[layout.column_of(index)];
  const std::string value = "o." + quote_always(column.name);
  const std::string members = join(layout.members_to(index), ", ", quote_literal);
  if (!members.empty()) return fmt::format("({}::jsonb #>> ARRAY[{}])", value, members);
  return column.type_oid == kByteaOid ? "encode(" + value + ", 'hex')" : "concat(" + value + ")";
}

/// Returns a condition on the key's spellings $1 and $2 that can use an index. It never casts a key
/// that does not fit the column, because the server would write that key to its log.
std::string indexed_sql(const ColumnTraits& column, const std::string& key) {
  const std::string name = "o." + quote_always(column.name);
  if (column.is_integer()) return parse_number(key) ? name + " = $1::int8" : "false";
  if (column.type == kTextOid || column.type == kVarcharOid) return name + " IN ($1, $2)";
  if (column.type != kUuidOid) return "true";
  return is_uuid_text(key) ? name + " = $1::uuid" : "false";
}

constexpr char kStaleReceipts[] = "stale";

EventFacts::Progress progress_of(std::string_view word) {
  using Progress = EventFacts::Progress;
  if (word == "ahead") return Progress::ahead;
  if (word == "marked") return Progress::marked;
  return word == "passed" ? Progress::passed : Progress::pending;
}

/// Returns a word for progress_of() about the row `o`, or NULL if it is no event. The slot's
/// catalog_xmin passes a transaction only after the relay has confirmed its commit.
std::string progress_sql(const PipelineConfig& config, const std::vector<ColumnTraits>& traits) {
  if (polls(config)) {
    const Bookkeeping book = Bookkeeping::of(traits, config.source.polling);
    return fmt::format("CASE WHEN {} THEN 'ahead' WHEN {} THEN 'marked' END", book.waits("o."),
                       book.is_event("o."));
  }
  return fmt::format(
      R"(CASE
  WHEN EXISTS (
      SELECT FROM pg_replication_slots s
      WHERE slot_name = {slot}
        AND wal_status <> 'lost'
        AND (age(o.xmin) > age(catalog_xmin) OR confirmed_flush_lsn >= ({record_end})))
    THEN 'passed'
  ELSE 'pending'
END)",
      fmt::arg("slot", quote_literal(config.source.slot)),
      fmt::arg("record_end", kLastRecordEndSql));
}

/// A row has no receipt only if the statement's snapshot has all up to the slot's position.
std::string receipt_word_sql(const TableReceipts& receipts) {
  const std::string none = fmt::format(
      R"(CASE
  WHEN EXISTS (
      SELECT FROM outrider.receipt_pipelines p
      JOIN pg_replication_slots s ON s.slot_name = p.slot
      WHERE p.slot = {} AND p.position >= s.confirmed_flush_lsn)
    THEN '{}'
  ELSE '{}'
END)",
      quote_literal(receipts.slot), row_receipt::kNone, kStaleReceipts);
  return row_receipt_sql(receipts, none);
}

/// `searched` is the place in the layout whose value must be `key`.
std::string key_rows_sql(const PipelineConfig& config, const QualifiedName& table,
                         const std::vector<ColumnTraits>& traits,
                         const std::vector<Column>& columns, const OutboxLayout& layout,
                         std::size_t searched, const std::string& key,
                         const std::optional<TableReceipts>& receipts) {
  const TableDescription description{traits};
  const RowOrder sorted = RowOrder::of(config);
  const ColumnTraits* time = description.time(sorted.time);
  std::string order;
  for (const ColumnTraits* each :
       {description.order(sorted.polled, sorted.time), description.serial(), time}) {
    if (each != nullptr) order += "o." + quote_always(each->name) + " DESC, ";
  }
  std::string progress = progress_sql(config, traits);
  const auto type = find_type_place(columns, config.outbox);
  if (type && !config.outbox.filter.empty()) {
    progress = fmt::format("CASE WHEN {} THEN {} END",
                           filter_sql(config.outbox.filter, *type, "o."), progress);
  }
  const bool is_zoned = time != nullptr && time->type == kTimestamptzOid;
  // A time without a zone may be local time, so only its earliest reading is certain.
  const std::string earliest_ms =
      time == nullptr
          ? "NULL"
          : fmt::format("(({}) - {}) * 1000", receipt_second_sql("o." + quote_always(time->name)),
                        is_zoned ? 0 : kZoneAheadMax);
  return fmt::format(
      R"(SELECT {id} AS id,
  {type} AS type,
  {progress} AS progress,
  {receipt} AS receipt,
  ({earliest_ms})::text AS earliest_ms,
  to_char({time}::timestamptz, 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"') AS time
FROM {table} o
WHERE {indexed} AND {key} IN ($1, $2)
ORDER BY {order}age(o.xmin), o.ctid DESC
LIMIT {limit})",
      fmt::arg("id", spelled_sql(columns, layout, layout.id)),
      fmt::arg("type",
               type && layout.event_type ? spelled_sql(columns, layout, *layout.event_type) : "''"),
      fmt::arg("progress", progress), fmt::arg("earliest_ms", earliest_ms),
      fmt::arg("receipt", receipts ? receipt_word_sql(*receipts) : "''"),
      fmt::arg("time", is_zoned ? "o." + quote_always(time->name) : "NULL"),
      fmt::arg("table", quote_table_name(table)),
      fmt::arg("indexed", searched < traits.size() ? indexed_sql(traits[searched], key) : "true"),
      fmt::arg("key", spelled_sql(columns, layout, searched)), fmt::arg("order", order),
      fmt::arg("limit", FoundEvents::kShownMax + 1));
}

std::string limit_statements_sql(std::chrono::milliseconds time) {
  return "SELECT " + set_for_transaction_sql("statement_timeout", std::to_string(time.count()));
}

}  // namespace

KeyRows::KeyRows(EventLoop& loop, const PipelineConfig& config, const std::string& key,
                 MonoTime end, By by)
    : config_(with_native_columns(config)),
      spellings_(spellings_of(key)),
      by_(by),
      end_(end),
      runner_(loop, SideConnection::Purpose::trace, config.source,
              dsn_provider(config.source.dsn)) {}

bool KeyRows::step(Now now) {
  const Result<> driven = runner_.drive(now, [this](Now at) { return read_receipts(at); });
  if (!driven) found_.add_gap("table", "failed", describe(driven.error()));
  return done_ || !driven;
}

SqlRunner::Timeout KeyRows::time_left(Now now) const {
  return std::max(std::chrono::ceil<SqlRunner::Timeout>(end_ - now.mono), SqlRunner::Timeout(1));
}

// If the receipts cannot be read, the search goes on without them.
Result<> KeyRows::read_receipts(Now now) {
  if (!wants_receipts(config_)) return list_tables(now);
  const auto take = [this](const Answer& answer, Now at) {
    if (!answer.error) receipts_.tables = take_registered_tables(answer.rows);
    return list_tables(at);
  };
  const auto read = [this, take](const Answer& readable, Now at) {
    if (readable.error || readable.rows.rows.empty()) return list_tables(at);
    const std::string sql = fmt::format("{}; {}", limit_statements_sql(time_left(at)),
                                        registered_tables_sql(config_.source.slot));
    return runner_.submit(sql, at, time_left(at) + kCancelWait, take);
  };
  return runner_.submit("SELECT 1 WHERE " + receipts_installed_sql(true), now,
                        time_left(now) + kCancelWait, read);
}

Result<> KeyRows::list_tables(Now now) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(config_.outbox));
  tables_ = rule.names();
  if (!rule.has_patterns()) return next_table(now);
  const auto take = [this](const Answer& answer, Now at) -> Result<> {
    if (answer.error) return fail(classify_server_error("cannot list the tables", *answer.error));
    tables_ = take_outbox_tables(answer.rows);
    return next_table(at);
  };
  return runner_.submit(outbox_tables_sql(rule), now, time_left(now) + kCancelWait, take);
}

Result<> KeyRows::next_table(Now now) {
  done_ = tables_.empty();
  if (done_) return {};
  const std::string sql = fmt::format(
      R"(BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY;
SET LOCAL row_security = off;
SET LOCAL max_parallel_workers_per_gather = 0;
{limit_statements};
{describe})",
      fmt::arg("limit_statements", limit_statements_sql(time_left(now))),
      fmt::arg("describe", polled_table_sql(tables_.back())));
  return runner_.submit(sql, now, time_left(now) + kCancelWait, then(&KeyRows::search_table));
}

SqlRunner::OnAnswer KeyRows::then(Result<> (KeyRows::*take)(const QueryResult&, Now)) {
  return [this, take](const Answer& answer, Now now) {
    if (!answer.error) return (this->*take)(answer.rows, now);
    const std::string& code = answer.error->sqlstate;
    const std::string table = quote_table_name(tables_.back());
    if (code == "57014" || code == kLockNotAvailable) {
      found_.add_gap("table", "timeout",
                     "the search timed out in " + table +
                         "; index its key column, or raise outrider trace --timeout");
      tables_.resize(1);
    } else if (code == "42501") {
      found_.add_gap("table", "denied",
                     fmt::format("the role may not read {}; grant it SELECT and USAGE on the "
                                 "schema, and BYPASSRLS if the table has row security",
                                 table));
    } else {
      found_.add_gap("table", "failed", fmt::format("cannot search {} (SQLSTATE {})", table, code));
    }
    return end_table(now);
  };
}

Result<> KeyRows::search_table(const QueryResult& described, Now now) {
  const std::vector<ColumnTraits> traits = take_column_traits(described);
  std::vector<Column> columns;
  for (const ColumnTraits& each : traits) columns.push_back({each.name, each.type, each.typmod});
  const Result<OutboxLayout> layout = find_outbox_layout(columns, config_.outbox, config_.route);
  std::optional<std::size_t> searched;
  if (layout) searched = by_ == By::id ? layout->id : layout->aggregate_id;
  if (!searched) {
    found_.add_gap("table", "no_key",
                   "no key column is known in " + quote_table_name(tables_.back()));
    return end_table(now);
  }
  return runner_.submit(key_rows_sql(config_, tables_.back(), traits, columns, *layout, *searched,
                                     spellings_.back(), receipts_.receipts_of(tables_.back())),
                        {{kTextOid, spellings_.back()}, {kTextOid, spellings_.front()}}, now,
                        time_left(now) + kCancelWait, then(&KeyRows::take_rows));
}

Result<> KeyRows::take_rows(const QueryResult& rows, Now now) {
  std::vector<EventAnswer> events(rows.rows.size());
  for (std::size_t row = 0; row < events.size(); ++row) {
    EventAnswer& event = events[events.size() - 1 - row];
    event.id = rows.text(row, "id");
    event.type = rows.text(row, "type");
    event.time = rows.text(row, "time");
    event.pipeline = config_.name;
    event.table = quote_table_name(tables_.back());
    event.row_time_ms = rows.number(row, "earliest_ms").value_or(kUnknownTime);
    event.facts.is_filtered = !rows.value(row, "progress");
    event.facts.progress = progress_of(rows.text(row, "progress"));
    const std::string receipt = rows.text(row, "receipt");
    event.facts.receipt =
        receipt == kStaleReceipts ? EventFacts::Receipt::stale : receipt_fact(receipt, true);
  }
  // Only the time can order the rows of different tables.
  std::vector<EventAnswer> all;
  std::ranges::merge(events, found_.events, std::back_inserter(all), {}, &EventAnswer::time,
                     &EventAnswer::time);
  found_.events = std::move(all);
  found_.keep_newest();
  return end_table(now);
}

Result<> KeyRows::end_table(Now now) {
  tables_.pop_back();
  return runner_.submit("ROLLBACK", now, time_left(now) + kCancelWait,
                        [this](const Answer&, Now at) { return next_table(at); });
}

}  // namespace outrider
