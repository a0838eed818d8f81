#include "core/relay/slot_judge.h"

#include <algorithm>

#include "base/text.h"
#include "base/timestamp_text.h"
#include "core/checkpoint/recovery_progress.h"
#include "core/model/slot_loss.h"

namespace outrider {
namespace {

std::string named(const SlotIdentity& identity) { return "slot \"" + identity.slot + "\""; }

std::string between(Lsn from, Lsn to) {
  return "rows committed between " + from.to_string() + " and " + to.to_string();
}

std::string missed(Lsn from, Lsn to, const SlotPolicy& policy) {
  return missed_commits_clause(from, to, words_of(policy.sink).name);
}

/// Where the gap of an unfinished recovery begins; invalid if there is none.
Lsn unrecovered_from(const StoredPosition& stored) {
  return RecoveryProgress::decode(stored.point.snapshot).value_or(RecoveryProgress()).gap_from;
}

std::string promotion_warning(const SlotIdentity& identity, Lsn from, const StoredPosition& stored,
                              SinkKind sink) {
  return "the server was promoted: timeline " + std::to_string(stored.identity.timeline) + " -> " +
         std::to_string(identity.timeline) + "; the slot continues from " + from.to_string() +
         ", records up to " + stored.flushed.to_string() +
         " were relayed before (rows the new primary never got stay in " + words_of(sink).name +
         " as phantoms, rows it has may come again)";
}

}  // namespace

std::string safe_since(WallTime delivered_until) {
  if (delivered_until == WallTime()) return {};
  const auto since =
      std::chrono::floor<std::chrono::seconds>(delivered_until - std::chrono::minutes(10));
  return rfc3339_text(since.time_since_epoch().count() * 1'000).value_or("");
}

Result<Error> tolerate_loss(const Error& loss, OnSlotLost policy) {
  if (policy != OnSlotLost::recreate) return fail(loss);
  return gap_warning(loss.message + "; continuing because delivery.on_slot_lost says recreate");
}

Result<> check_same_cluster(const SlotIdentity& identity, const StoredPosition& stored,
                            SinkKind sink) {
  if (stored.identity.system_id != identity.system_id) {
    return fail(ErrorKind::fatal,
                std::string("the position stored in ") + words_of(sink).checkpoints + " for " +
                    named(identity) + " belongs to another database cluster (system identifier " +
                    stored.identity.system_id + ", this server has " + identity.system_id + ")",
                "if another relay reads a slot of this name on that server, set source.name in "
                "this pipeline and leave the position alone; else point source.dsn at the right "
                "server; only when that server is gone for good (pg_upgrade, a new cluster) run "
                "\"outrider adopt --apply\", or without receipts \"outrider forget-position\", and "
                "start again",
                "OTHER_CLUSTER");
  }
  return {};
}

Result<> check_same_hosts(const SlotIdentity& identity, const StoredPosition& stored) {
  const std::vector<std::string>& former = stored.identity.hosts;
  if (former.empty() || identity.hosts.empty() ||
      std::ranges::find_first_of(former, identity.hosts) != former.end()) {
    return {};
  }
  return fail(with_gap(
      {ErrorKind::fatal,
       named(identity) + " was last read at " + join(former, ", ") + ", and is lost at " +
           join(identity.hosts, ", ") +
           ", which may be a copy of that server; nothing is sent, and the checkpoint is unchanged",
       "if this server replaces the former one, run \"outrider repair\"; if it is a copy, give it "
       "a destination of its own, and only then run \"outrider adopt\"",
       "OTHER_HOSTS"}));
}

bool lacks_hosts(const SlotIdentity& identity, const StoredPosition& stored) {
  return stored.identity.hosts.empty() && !identity.hosts.empty();
}

Result<> judge_server(const SlotIdentity& identity, Lsn wal_end, const StoredPosition& stored,
                      SinkKind sink) {
  OUTRIDER_TRY(check_same_cluster(identity, stored, sink));
  if (identity.timeline < stored.identity.timeline) {
    return fail(ErrorKind::fatal,
                "the server is on timeline " + std::to_string(identity.timeline) +
                    ", but the relay has already followed timeline " +
                    std::to_string(stored.identity.timeline),
                "this is an old primary or a restored backup: point source.dsn at the server that "
                "was promoted",
                "OLD_TIMELINE");
  }
  if (identity.timeline == stored.identity.timeline && wal_end < stored.flushed) {
    return fail(ErrorKind::fatal,
                "the server's WAL ends at " + wal_end.to_string() + ", before position " +
                    stored.flushed.to_string() +
                    " that was relayed already: it was restored from "
                    "an older copy",
                "records of " + between(wal_end, stored.flushed) + " are in " +
                    words_of(sink).name +
                    " and not in the database; decide how consumers should treat them; unless "
                    "this is a copy beside its original, run \"outrider adopt --apply\", or "
                    "without receipts \"outrider forget-position\", and start again",
                "SERVER_RESTORED");
  }
  return {};
}

Result<SlotVerdict> judge_missing_slot(const SlotIdentity& identity, Lsn wal_end,
                                       const std::optional<StoredPosition>& stored,
                                       const SlotPolicy& policy) {
  SlotVerdict verdict;
  const bool used = stored && stored->point.snapshot != kSnapshotPending;
  if (!policy.create && (!policy.witness || !used)) {
    return fail(ErrorKind::configuration, "replication " + named(identity) + " does not exist",
                "set source.create_slot: true, or run \"outrider init --apply\"; a new slot sees "
                "only what is committed after it was made, so after polling run \"outrider "
                "change-over --to wal\" instead");
  }
  if (!policy.witness) {
    return fail(ErrorKind::fatal,
                named(identity) +
                    " does not exist, and with delivery.witness off the relay cannot tell whether "
                    "it is new or was lost",
                "create it with \"outrider init --apply\", or set delivery.witness: true",
                "SLOT_MISSING");
  }
  if (used) OUTRIDER_TRY(judge_server(identity, wal_end, *stored, policy.sink));
  if (stored) OUTRIDER_TRY(check_same_hosts(identity, *stored));
  if (!used) {
    verdict.adopted = true;
    return verdict;
  }
  const Lsn earlier = unrecovered_from(*stored);
  const bool promoted = identity.timeline > stored->identity.timeline;
  const Error lost =
      slot_loss(identity.slot, SlotFate::lost, "SLOT_MISSING",
                std::string("it is missing, but was used before: it was dropped") +
                    (promoted ? ", or the server was promoted without it; " : "; ") +
                    endless_commits_clause(earlier.is_valid() ? earlier : stored->flushed, wal_end,
                                           words_of(policy.sink).name));
  if (policy.on_slot_lost != OnSlotLost::recreate) return fail(lost);
  verdict.warnings.push_back(gap_warning(
      lost.message + "; a new slot is made because delivery.on_slot_lost says recreate"));
  return verdict;
}

std::optional<StoredPosition> without_margin(std::optional<StoredPosition> stored,
                                             std::optional<Lsn> exact) {
  if (stored && exact) {
    stored->point.lsn = std::min(stored->point.lsn, std::max(*exact, stored->flushed));
    stored->flushed = std::max(stored->flushed, stored->point.lsn);
  }
  return stored;
}

namespace {

/// Whether somebody else has moved or replaced the slot.
Result<SlotVerdict> judge_position(const SlotIdentity& identity, const StreamStart& start,
                                   const std::optional<StoredPosition>& stored,
                                   const SlotPolicy& policy, Lsn fork, bool replaces_lost) {
  SlotVerdict verdict;
  if (!policy.witness) {
    return verdict;
  }
  if (!stored || stored->point.snapshot == kSnapshotPending) {
    verdict.adopted = true;
    return verdict;
  }
  OUTRIDER_TRY(judge_server(identity, start.server_wal_end, *stored, policy.sink));
  if (identity.timeline > stored->identity.timeline) {
    verdict.warnings.push_back(
        transient(promotion_warning(identity, start.slot_confirmed_lsn, *stored, policy.sink)));
  }
  if (const Lsn from = unrecovered_from(*stored); from.is_valid()) {
    OUTRIDER_TRY(check_same_hosts(identity, *stored));
    const Error lost = slot_loss(
        identity.slot, SlotFate::lost, "SLOT_RECREATED",
        "its rows are not all recovered; " + missed(from, start.slot_confirmed_lsn, policy));
    OUTRIDER_TRY(verdict.warnings.emplace_back(), tolerate_loss(lost, policy.on_slot_lost));
    return verdict;
  }
  if (start.created) {  // It was judged when it was missing, but only now has the gap an end.
    verdict.warnings.push_back(
        gap_warning("the gap ends where the new " + named(identity) + " begins: " +
                    missed(stored->flushed, start.slot_confirmed_lsn, policy)));
    return verdict;
  }
  if (start.stored_slot_lsn() <= stored->point.lsn) {
    return verdict;
  }
  // A slot that is created on the promoted server begins after the promotion.
  const bool promoted = identity.timeline > stored->identity.timeline;
  const bool from_primary = promoted && start.stored_slot_lsn() <= fork;
  if (from_primary && policy.checkpoints_fail_over) {
    verdict.warnings.push_back(transient(
        named(identity) + " is at " + start.stored_slot_lsn().to_string() +
        ", ahead of the last checkpoint that reached this server before its promotion (" +
        stored->flushed.to_string() +
        "); a standby that lagged has no later one, so the relay goes on; no event is lost "
        "unless somebody else moved the slot, and the clean-up keeps the present rows"));
    return verdict;
  }
  OUTRIDER_TRY(check_same_hosts(identity, *stored));
  const bool made_anew = start.slot_restart_lsn > stored->point.lsn;
  std::string evidence = "it is at " + start.stored_slot_lsn().to_string() +
                         ", the relay confirmed nothing past " + stored->point.lsn.to_string();
  if (promoted && !from_primary) evidence = "it was created after the promotion of this server";
  if (replaces_lost) evidence = kReplacedByRelay;
  const Error lost =
      slot_loss(identity.slot, replaces_lost ? SlotFate::lost : SlotFate::moved,
                made_anew ? "SLOT_RECREATED" : "SLOT_ADVANCED",
                evidence + "; " + missed(stored->flushed, start.slot_confirmed_lsn, policy));
  OUTRIDER_TRY(verdict.warnings.emplace_back(), tolerate_loss(lost, policy.on_slot_lost));
  return verdict;
}

/// The loss of a stream that lacks undelivered commits, although its slot has not moved.
Trouble skipped_commits(const SlotIdentity& identity, const StreamStart& start,
                        const std::optional<StoredPosition>& stored, const SlotPolicy& policy) {
  const bool is_used = stored && stored->point.snapshot != kSnapshotPending;
  const Lsn delivered = std::max(start.stored_slot_lsn(), is_used ? stored->flushed : Lsn());
  const bool skips = delivered < start.slot_confirmed_lsn;
  // The server goes on cutting until the slot has moved on, but a checkpoint of its timeline shows
  // that this was dealt with.
  const bool cuts = start.cut_at.is_valid() &&
                    (skips || !stored || stored->identity.timeline < identity.timeline);
  if (!skips && !cuts) return std::nullopt;
  // Only the end of the WAL bounds the commit of a transaction that was cut.
  std::string range =
      missed(delivered, cuts ? start.server_wal_end : start.slot_confirmed_lsn, policy);
  if (cuts) {
    range += ", but after " + std::max(delivered, start.cut_at).to_string() +
             " only those of a transaction that was open at " + start.cut_at.to_string();
  }
  Error lost = slot_loss(identity.slot, SlotFate::skips_commits, kCommitsSkippedCode, range);
  if (!policy.witness) {
    lost.hint = std::string(kSnapshotAdvice) +
                "; otherwise start once with --set delivery.on_slot_lost=recreate, and send the "
                "rows with \"outrider republish --since TIME\"";
  }
  return lost;
}

}  // namespace

Result<SlotVerdict> judge_slot(const SlotIdentity& identity, const StreamStart& start,
                               const std::optional<StoredPosition>& stored,
                               const SlotPolicy& policy, Lsn fork, bool replaces_lost) {
  OUTRIDER_TRY(SlotVerdict verdict,
               judge_position(identity, start, stored, policy, fork, replaces_lost));
  if (const Trouble lost = skipped_commits(identity, start, stored, policy)) {
    OUTRIDER_TRY(verdict.warnings.emplace_back(), tolerate_loss(*lost, policy.on_slot_lost));
  }
  return verdict;
}

}  // namespace outrider
