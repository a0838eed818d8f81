// A part of doctor's check 35: whether most transactions of a wal2json slot have no event.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"
#include "postgres/replication/empty_transactions.h"

namespace outrider {
namespace {

std::optional<TransactionCounts> counted_by_relay(const RelayFacts& relay) {
  const JsonDom counts = relay.pipeline.value_or(JsonDom())["recent_transactions"];
  if (!relay.running || !counts.has("seconds")) return std::nullopt;
  const auto number = [&counts](const char* name) { return counts[name].as_uint64().value_or(0); };
  return TransactionCounts{number("without_event"), number("with_event"), number("seconds")};
}

/// Returns whether the server's statistics have an insert for every event that the slot has sent.
/// A dropped partition or tenant takes its count with it, and a message has none.
bool inserts_account_for_events(const DoctorInput& in) {
  const auto may_have_lost_rows = [](const OutboxFacts& table) {
    return table.kind == 'p' || !table.partitions.empty();
  };
  return in.more.counts_inserts_as_long && !in.more.tables.empty() &&
         !in.server.rule.has_patterns() &&
         std::ranges::none_of(in.server.tables, may_have_lost_rows) &&
         !wanted_messages(in.pipeline.outbox, in.pipeline.route).any;
}

/// Takes each inserted row for a transaction with an event, which errs towards saying nothing.
std::optional<TransactionCounts> counted_by_server(const DoctorInput& in) {
  const DoctorFacts& facts = in.more;
  // A slot does not know its age, but its statistics are no older than those of the whole server.
  const std::int64_t seconds = facts.slot_counted_seconds.value_or(facts.wal_seconds);
  const bool knows_period = facts.slot_counted_seconds || facts.wal_seconds > 0;
  if (!knows_period || !inserts_account_for_events(in)) return std::nullopt;
  std::int64_t inserted = 0;
  for (const TableUse& table : facts.tables) inserted += table.inserted;
  const std::int64_t with_event = std::min(inserted, facts.decoded_transactions);
  return TransactionCounts{static_cast<std::uint64_t>(facts.decoded_transactions - with_event),
                           static_cast<std::uint64_t>(with_event),
                           static_cast<std::uint64_t>(std::max<std::int64_t>(seconds, 0))};
}

}  // namespace

std::optional<Outcome> cost_of_empty_transactions(const DoctorInput& in) {
  if (!in.server.slot || in.server.slot->plugin != "wal2json") return std::nullopt;
  const std::optional<TransactionCounts> of_relay = counted_by_relay(in.relay);
  const std::optional<TransactionCounts> counts = of_relay ? of_relay : counted_by_server(in);
  const Trouble notice =
      counts ? empty_transactions_notice(*counts, in.server.version_num) : std::nullopt;
  if (!notice) return std::nullopt;
  const std::string found =
      of_relay ? notice->message
               : "by the server's statistics, " + notice->message +
                     " (wal2json 2.7 may leave them out, which only a running relay can tell)";
  // Doctor warns only if the user can change the plugin and would gain by it.
  if (in.server.version_num < kSkipsEmptyTransactions) return passed(found + "; " + notice->hint);
  const Case known = in.known();
  if (const auto obstacle = plugin_obstacle(known, usable_tables(known), Plugin::pgoutput)) {
    return passed(found + "; pgoutput cannot be used: " + obstacle->message);
  }
  return warned(found, notice->hint);
}

}  // namespace outrider
