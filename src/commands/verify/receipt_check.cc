#include "commands/verify/receipt_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/row_identity.h"

namespace outrider::verify {
namespace {

constexpr int kReceiptsPerPage = 1'000;
/// A page of receipts ends with the one that takes its hashes beyond this size.
constexpr int kReceiptBytesPerPage = 1024 * 1024;
/// A receipt with more hashes, as of a bulk insert, is read in parts.
constexpr std::int64_t kHashesAtOnce = 100'000;
constexpr std::size_t kSuspectsAtOnce = 500;

Error no_receipts_error(const PipelineConfig& config, const ReceiptState& state) {
  std::string remedy =
      "outrider init --apply prepares receipts for the rows to come, and outrider doctor says what "
      "prevents them";
  if (const Trouble obstacle = receipts_obstacle(config)) {
    remedy = obstacle->message;
  } else if (state.is_installed && !state.is_readable) {
    remedy = fmt::format("to use receipts, this role needs SELECT on {}", kReceiptTables);
  } else if (state.is_registered) {
    remedy = "the receipts begin when the relay next starts, in each table with a key and a time";
  }
  if (capabilities_of(config.sink()).verifiable) {
    return {ErrorKind::configuration,
            "there are no receipts to compare with",
            "leave out --receipts to read Kafka; " + remedy,
            {}};
  }
  return {ErrorKind::configuration,
          fmt::format("without receipts verify reads the published records back, and {} keeps no "
                      "message that a consumer has taken: there is nothing to compare with",
                      words_of(config.sink()).name),
          "compare the outbox with what the consumers have stored, and send what is missing with "
          "outrider republish; " +
              remedy,
          {}};
}

std::string receipt_page_sql(const TableReceipts& receipts, const std::string& after, Second last) {
  return fmt::format(
      R"(SELECT second, written_at, kind,
  pg_catalog.cardinality(hashes) AS size,
  pg_catalog.array_to_string(hashes[:{hashes}], ' ') AS hashes
FROM (
  SELECT p.*,
    pg_catalog.sum(pg_catalog.pg_column_size(hashes)) OVER (ORDER BY second, written_at) -
      pg_catalog.pg_column_size(hashes) AS before
  FROM (
    SELECT *
    FROM outrider.receipts r
    WHERE {own} AND (r.second, r.written_at) > ({after}) AND r.second <= {last}
    ORDER BY r.second, r.written_at
    LIMIT {receipts}) p) sized
WHERE before < {bytes}
ORDER BY 1, 2)",
      fmt::arg("hashes", kHashesAtOnce), fmt::arg("own", receipts.own_sql("r")),
      fmt::arg("after", after), fmt::arg("last", last), fmt::arg("receipts", kReceiptsPerPage),
      fmt::arg("bytes", kReceiptBytesPerPage));
}

}  // namespace

Result<ReceiptState> read_usable_receipts(const PipelineConfig& config, Database& database) {
  if (!wants_receipts(config)) return ReceiptState();
  OUTRIDER_TRY(ReceiptState state, read_receipt_state(std::bind_front(&Database::query, &database),
                                                      config.source.slot));
  if (state.tables.empty()) return state;
  const PipelineConfig native = with_native_columns(config);
  OUTRIDER_TRY(const TableRule rule, TableRule::create(native.outbox));
  OUTRIDER_TRY(const QueryResult rows, database.query(candidate_tables_sql(native, rule)));
  std::map<std::string, std::string> definitions;
  for (const CandidateTable& table : take_candidate_tables(rows, native)) {
    if (table.definition) definitions[quote_table_name(table.name)] = table.definition->encode();
  }
  std::erase_if(state.tables, [&definitions](const RegisteredTable& table) {
    const std::optional<TableReceipts> receipts = table.receipts();
    return !receipts || !table.renamed_from.empty() ||
           receipts->definition.encode() != definitions[table.outbox];
  });
  return state;
}

std::string second_and_hash_sql(const TableReceipts& table) {
  return fmt::format("pg_catalog.concat({}, ' ', {})", table.definition.second_sql(),
                     table.definition.hash_sql());
}

KnownRows about_receipts(const ReceiptState& state,
                         const std::function<std::string(const TableReceipts&)>& expression) {
  KnownRows known;
  for (const RegisteredTable& table : state.tables) {
    const std::optional<TableReceipts> receipts = table.receipts();
    const Result<QualifiedName> name = parse_table_name(table.outbox);
    if (!receipts || !name) continue;
    known[*name] = of_unaliased_row_sql(receipts->definition, expression(*receipts));
  }
  return known;
}

ReceiptCheck::ReceiptCheck(const PipelineConfig& config, const Options& options, Activity& activity)
    : config_(config),
      options_(options),
      activity_(activity),
      database_(activity, config.source, config.source.dsn, "source.dsn"),
      by_hash_(options.spill_directory, [&activity] { return activity.advance(0); }),
      by_id_(options.spill_directory, [&activity] { return activity.advance(0); }) {}

// The order matters: a dead letter is stored before its receipt, and the receipt before the slot
// is confirmed.
Result<> ReceiptCheck::gather() {
  activity_.begin("connecting");
  OUTRIDER_TRY(const ReceiptState before, read_usable_receipts(config_, database_));
  if (before.tables.empty()) return fail(no_receipts_error(config_, before));
  const KnownRows hashes = about_receipts(before, second_and_hash_sql);
  const RowVisitor add = [this](const Row& row, const KafkaRecord*) { return add_row(row); };
  OUTRIDER_TRY(scanned_, scan_tables(config_, options_, hashes, database_, activity_, add));
  RelayState relay(config_, options_, scanned_, database_, nullptr, activity_);
  if (rows_ > 0) {
    OUTRIDER_TRY(progress_, relay.await_progress());
  }
  OUTRIDER_TRY(const ReceiptState state, read_usable_receipts(config_, database_));
  activity_.begin("reading receipts");
  tables_.resize(scanned_.tables.size());
  for (std::uint32_t index = 0; index < tables_.size(); ++index) {
    const QualifiedName& name = scanned_.tables[index].name;
    const std::optional<TableReceipts> receipts = state.receipts_of(name);
    if (!receipts || !hashes.contains(name)) {
      scanned_.unchecked.push_back(
          {quote_table_name(name),
           {ErrorKind::configuration, "it has no receipts", "see outrider doctor, check 121", {}}});
      continue;
    }
    tables_[index].first_second = receipts->first_second;
    tables_[index].is_current = state.begun(name)->is_current;
    OUTRIDER_TRY(read_receipts(index, *receipts));
  }
  const auto add_set_aside = [this](std::uint32_t table, std::string_view id, const SetAside& how) {
    packer_.reset().ordered(table).text(id).value(Mark::set_aside);
    return by_id_.add(packer_.value(how).bytes());
  };
  OUTRIDER_TRY(unlisted_, relay.read_set_aside(add_set_aside));
  return {};
}

Result<> ReceiptCheck::add_row(const Row& row) {
  const std::vector<std::string_view> words = split_at(row.known, ' ');
  if (words.size() != 2) return {};  // The row's table has no receipts.
  const Second second = parse_number<Second>(words[0]).value_or(kUndated);
  tables_.resize(std::max<std::size_t>(tables_.size(), row.facts.table + 1));
  Table& table = tables_[row.facts.table];
  table.oldest = std::min(table.oldest, second);
  table.newest = std::max(table.newest, second);
  ++rows_;
  packer_.reset().ordered(row.facts.table).text(words[1]).value(Mark::none).value(second);
  return by_hash_.add(packer_.text(row.event_id).value(row.facts).text(row.identity).bytes());
}

Result<> ReceiptCheck::add_hashes(std::uint32_t table, Mark mark, std::string_view hashes) {
  for (const std::string_view hash : split_at(hashes, ' ')) {
    OUTRIDER_TRY(by_hash_.add(packer_.reset().ordered(table).text(hash).value(mark).bytes()));
    OUTRIDER_TRY(activity_.advance());
  }
  return {};
}

Result<> ReceiptCheck::read_receipts(std::uint32_t index, const TableReceipts& receipts) {
  const Table& table = tables_[index];
  std::string after = fmt::format("{}, '-infinity'", table.oldest);
  while (table.oldest <= table.newest) {
    OUTRIDER_TRY(const QueryResult page,
                 database_.query(receipt_page_sql(receipts, after, table.newest)));
    if (page.rows.empty()) break;
    for (std::size_t row = 0; row < page.rows.size(); ++row) {
      const char kind = page.letter(row, "kind");
      const Mark mark = kind == 'e' ? Mark::earlier : kind == 'a' ? Mark::accepted : Mark::sent;
      OUTRIDER_TRY(add_hashes(index, mark, page.text(row, "hashes")));
      after = page.text(row, "second") + ", " + quote_literal(page.text(row, "written_at"));
      const std::int64_t size = page.number(row, "size").value_or(0);
      for (std::int64_t read = kHashesAtOnce; read < size; read += kHashesAtOnce) {
        OUTRIDER_TRY(const QueryResult part,
                     database_.query(fmt::format(
                         R"(SELECT pg_catalog.array_to_string(hashes[{first}:{last}], ' ') AS hashes
FROM outrider.receipts r
WHERE {own} AND (r.second, r.written_at) = ({receipt}))",
                         fmt::arg("first", read + 1), fmt::arg("last", read + kHashesAtOnce),
                         fmt::arg("own", receipts.own_sql("r")), fmt::arg("receipt", after))));
        if (!part.rows.empty()) OUTRIDER_TRY(add_hashes(index, mark, part.text(0, "hashes")));
      }
    }
  }
  return {};
}

Result<> ReceiptCheck::join_receipts() {
  std::pair<std::uint32_t, std::string> current;
  Mark best = Mark::none;
  return by_hash_.drain([&](std::string_view bytes) -> Result<> {
    OUTRIDER_TRY(activity_.advance());
    Unpacker entry(bytes);
    const std::uint32_t table = entry.ordered();
    const std::string_view hash = entry.text();
    const auto mark = entry.value<Mark>();
    if (table != current.first || hash != current.second) {
      current = {table, std::string(hash)};
      best = mark;
    }
    if (mark != Mark::none) return {};
    const auto second = entry.value<Second>();
    const bool predates = second < tables_[table].first_second;
    packer_.reset().ordered(table).text(entry.text());
    packer_.value(predates ? std::min(best, Mark::earlier) : best).value(entry.value<RowFacts>());
    return by_id_.add(packer_.text(entry.text()).bytes());
  });
}

EventFacts::Receipt ReceiptCheck::receipt_of(const Row& row, Mark mark) const {
  using Receipt = EventFacts::Receipt;
  if (mark == Mark::sent) return Receipt::settled;
  if (mark == Mark::accepted) return Receipt::accepted;
  if (mark == Mark::earlier) return Receipt::earlier;
  return tables_[row.facts.table].is_current ? Receipt::none : Receipt::stale;
}

// The clean-up may have deleted a row and its receipt between the two reads.
Result<> ReceiptCheck::report_suspects(const Visitor& visit) {
  const std::vector<Row> suspects = std::exchange(suspects_, {});
  if (suspects.empty()) return {};
  const PagedTable& table = scanned_.tables[suspects.front().facts.table];
  OUTRIDER_TRY(const QueryResult rows,
               database_.query(fmt::format(
                   "SELECT {0} FROM {1} WHERE ({0}) IN (({2}))", join(identity_columns(table), ","),
                   quote_table_name(table.name), join(suspects, "),(", &Row::identity))));
  std::set<std::string> present;
  for (const auto& values : rows.rows) {
    present.insert(
        join(values, ",", [](const auto& value) { return quote_literal(value.value_or("")); }));
  }
  for (const Row& row : suspects) {
    if (present.contains(row.identity)) {
      OUTRIDER_TRY(visit(row, {Status::missing}));
    } else {
      --rows_;
    }
  }
  return {};
}

Result<> ReceiptCheck::finish(const Visitor& visit) {
  activity_.begin("comparing", by_hash_.size());
  OUTRIDER_TRY(join_receipts());
  Row row;
  SetAsideTally aside;  // Of the present table and id.
  const auto take = [&](std::string_view bytes) -> Result<> {
    OUTRIDER_TRY(activity_.advance(0));
    Unpacker entry(bytes);
    const std::uint32_t table = entry.ordered();
    const std::string_view event_id = entry.text();
    if (table != row.facts.table || suspects_.size() == kSuspectsAtOnce) {
      OUTRIDER_TRY(report_suspects(visit));
    }
    if (table != row.facts.table || event_id != row.event_id) aside = {};
    row.facts.table = table;
    row.event_id = event_id;
    const auto mark = entry.value<Mark>();
    if (mark == Mark::set_aside) {
      aside.add(entry.value<SetAside>());
      return {};
    }
    row.facts = entry.value<RowFacts>();
    row.identity = entry.text();
    EventFacts facts = aside.take(unlisted_, row.facts.time_ms);
    facts.progress = progress_fact(row.facts, progress_);
    facts.receipt = receipt_of(row, mark);
    if (is_delivered(fate_of(facts))) {
      ++delivered_;
      return {};
    }
    const Verdict verdict = verdict_of(facts, Mismatch::Kind::absent);
    if (verdict != Verdict{Status::missing}) return visit(row, verdict);
    suspects_.push_back(row);
    return {};
  };
  OUTRIDER_TRY(by_id_.drain(take));
  return report_suspects(visit);
}

Totals ReceiptCheck::totals() const {
  return {rows_ + scanned_.skipped,
          scanned_.skipped,
          delivered_,
          by_hash_.spilled_bytes() + by_id_.spilled_bytes(),
          {}};
}

}  // namespace outrider::verify
