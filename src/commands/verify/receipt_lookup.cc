#include "commands/verify/receipt_lookup.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "base/text.h"
namespace outrider::verify {
namespace {

constexpr std::size_t kLookUpsAtOnce = 10'000;

}  // namespace

ReceiptLookup::ReceiptLookup(const PipelineConfig& config, const TopicCheck& check,
                             Activity& activity, Visitor visit)
    : check_(check),
      database_(activity, config.source, config.source.dsn, "source.dsn"),
      visit_(std::move(visit)) {}

Result<> ReceiptLookup::add(const Row& row, Verdict verdict, const Mismatch& mismatch) {
  const bool is_marked = check_.progress().state == RelayProgress::State::polling &&
                         row.facts.write_order != kUnprocessed;
  waiting_.push_back({row, verdict, mismatch, is_marked});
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
    OUTRIDER_TRY(visit_(each.row, each.verdict, each.mismatch, each.is_published));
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
  const std::string in_seconds = "r.second = ANY ('{" + join(seconds, ",", digits) + "}')";
  OUTRIDER_TRY(const QueryResult found,
               database_.query(fmt::format(
                   "SELECT DISTINCT hash FROM ({}) h WHERE hash = ANY ('{{{}}}')",
                   receipts.hashes_sql(kSentKinds, in_seconds), join(hashes, ",", digits))));
  for (std::size_t row = 0; row < found.rows.size(); ++row) {
    hashes.erase(found.number(row, "hash").value_or(0));
  }
  for (Waiting* each : rows) each->is_published = !hashes.contains(each->row.facts.receipt_hash);
  return {};
}

}  // namespace outrider::verify
