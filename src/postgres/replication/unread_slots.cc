#include "postgres/replication/unread_slots.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

/// A round logs in to each host, so it comes only once in so many intervals of the slot's watch.
constexpr int kWatchIntervalsPerRound = 60;
constexpr std::chrono::seconds kHostAnswerTimeout{10};

}  // namespace

Trouble unread_slot(const std::string& name, const std::string& address, const SlotFacts& other,
                    const PrimaryPlace& primary) {
  if (other.active || other.synced) return std::nullopt;
  // Patroni advances its copies as ordinary slots, so only one that a promotion has left behind is
  // known to be none of them.
  const auto was_left_at = [&](const auto& fork) {
    return other.confirmed_flush_lsn <= fork.second && fork.second < primary.slot_lsn;
  };
  if (primary.is_under_patroni && std::ranges::none_of(primary.forks, was_left_at)) {
    return std::nullopt;
  }
  return transient(
      fmt::format(R"(slot "{}" lies unread at {} on standby "{}", {})", name,
                  other.confirmed_flush_lsn.to_string(), address,
                  other.is_invalidated() ? "which has invalidated it" : "and retains WAL there"),
      "once the pipeline has no gap, and unless a tool maintains that slot as a copy, drop it on "
      "that standby: " +
          drop_slot_sql(name));
}

UnreadSlotWatch::UnreadSlotWatch(EventLoop& loop, const WalSettings& settings, DsnProvider dsn)
    : settings_(settings),
      dsn_(std::move(dsn)),
      connection_(loop, SideConnection::Purpose::probe, settings.source,
                  [this]() -> Result<std::string> { return hosts_.back().conninfo; }) {}

void UnreadSlotWatch::drive(const OpenedSlot& slot, Lsn confirmed, Now now) {
  if (hosts_.empty()) {
    if (now.mono < next_round_) return;
    const std::chrono::milliseconds interval(settings_.source.watch_interval_ms);
    next_round_ = now.mono + kWatchIntervalsPerRound * interval;
    // A relay that reads from a standby would find its own slot there.
    if (slot.in_recovery || settings_.dry_run) return;
    const auto parameters = parse_conninfo(dsn_().value_or(""), "source.dsn");
    hosts_ = split_hosts(parameters.value_or(ConninfoParameters()));
    std::erase_if(found_, [this](const auto& each) {
      return std::ranges::count(hosts_, each.first, &DsnHost::address) == 0;
    });
    if (hosts_.empty()) return;
  }
  Result<> driven = connection_.drive(now);
  if (driven && connection_.idle()) {
    driven = ask({slot.plan.is_under_patroni, slot.forks, confirmed}, slot.identity.database, now);
  }
  if (!driven) end_visit(std::nullopt);
}

Result<> UnreadSlotWatch::ask(const PrimaryPlace& primary, const std::string& database, Now now) {
  const std::string& name = settings_.source.slot;
  const auto on_answer = [this, primary, database, &name](const Answer& answer, Now) {
    ServerFacts standby;
    if (!answer.error) take_slot(answer.rows, standby);
    const bool is_ours = standby.slot && standby.slot->database == database;
    end_visit(is_ours ? unread_slot(name, hosts_.back().address, *standby.slot, primary)
                      : std::nullopt);
    return Result<>();
  };
  const std::string sql = slot_statement(connection_.connection().server_version(), name) +
                          " AND pg_catalog.pg_is_in_recovery()";
  return connection_.submit(sql, now, kHostAnswerTimeout, on_answer);
}

void UnreadSlotWatch::end_visit(const Trouble& finding) {
  const std::string address = std::move(hosts_.back().address);
  hosts_.pop_back();
  connection_.close();
  if (!finding) {
    found_.erase(address);
  } else if (found_.insert_or_assign(address, *finding).second) {
    settings_.note({LogLevel::warn, finding->message, {{"hint", finding->hint}}});
  }
}

std::optional<MonoTime> UnreadSlotWatch::deadline() const {
  return hosts_.empty() ? next_round_ : connection_.deadline();
}

void UnreadSlotWatch::rest() {
  connection_.close();
  hosts_.clear();
  next_round_ = {};
}

}  // namespace outrider
