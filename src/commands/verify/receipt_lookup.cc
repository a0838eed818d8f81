#include "commands/verify/receipt_lookup.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "base/text.h"
#include "postgres/client/sql_text.h"

namespace outrider::verify {
namespace {

constexpr std::size_t kLookUpsAtOnce = 10'000;

}  // namespace

ReceiptLookup::ReceiptLookup(const PipelineConfig& config, const TopicCheck& check,
                             Activity& activity, Visitor visit)
    : check_(check),
      database_(activity, config.source, config.source.dsn, "source.dsn"),
      visit_(std::move(visit)) {}

Result<> ReceiptLookup::add(const Row& row, Verdict verdict, const Mismatch& mismatch,
                            const EventFacts& facts) {
  waiting_.push_back({row, verdict, mismatch, facts});
  return waiting_.size() < kLookUpsAtOnce ? Result<>() : flush();
}

Result<> ReceiptLookup::flush() {
  std::map<std::uint32_t, std::vector<Waiting*>> by_table;
  for (Waiting& each : waiting_) by_table[each.row.facts.table].push_back(&each);
  for (const auto& [table, rows] : by_table) {
    const auto receipts = check_.receipts().receipts_of(check_.scanned().tables[table].name);
    if (receipts) OUTRIDER_TRY(look_up(*receipts, rows));
  }
  for (const Waiting& each : std::exchange(waiting_, {})) {
    const bool is_published = each.facts.receipt == EventFacts::Receipt::settled ||
                              each.facts.progress == EventFacts::Progress::marked ||
                              is_delivered(fate_of(each.facts));
    OUTRIDER_TRY(visit_(each.row, each.verdict, each.mismatch, is_published));
  }
  return {};
}

Result<> ReceiptLookup::look_up(const TableReceipts& receipts, const std::vector<Waiting*>& rows) {
  std::set<Second> seconds;
  std::set<std::int64_t> hashes;
  for (const Waiting* each : rows) {
    seconds.insert(each->row.facts.receipt_second);
    hashes.insert(each->row.facts.receipt_hash);
  }
  const auto digits = [](std::int64_t number) { return std::to_string(number); };
  const std::string in_seconds =
      fmt::format("r.second = ANY ('{{{}}}') AND r.written_at <= {}", join(seconds, ",", digits),
                  quote_literal(check_.receipts_until()));
  OUTRIDER_TRY(const QueryResult found,
               database_.query(fmt::format(
                   "SELECT DISTINCT hash FROM ({}) h WHERE hash = ANY ('{{{}}}')",
                   receipts.hashes_sql(kSentKinds, in_seconds), join(hashes, ",", digits))));
  for (std::size_t row = 0; row < found.rows.size(); ++row) {
    hashes.erase(found.number(row, "hash").value_or(0));
  }
  for (Waiting* each : rows) {
    if (hashes.contains(each->row.facts.receipt_hash)) continue;
    each->facts.receipt = EventFacts::Receipt::settled;
    each->verdict = verdict_of(each->facts, each->mismatch.kind);
  }
  return {};
}

}  // namespace outrider::verify
