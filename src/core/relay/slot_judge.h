// The judge of the slot: does what the server says about it agree with its checkpoint?
//
// Pure functions over plain facts. Every disagreement is a distinct fatal error with the bounds of
// what may be missing and what to do; nothing here moves a position.
// Rules: docs/internals/design/checkpoints.md, docs/reference/delivery.md.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "core/ports/position.h"

namespace outrider {

struct SlotPolicy {
  bool witness = true;  ///< Checkpoints are kept at all.
  OnSlotLost on_slot_lost = OnSlotLost::stop;
  bool create = true;  ///< A slot that never was may be made (source.create_slot).
  SinkKind sink = kDefaultSink;  ///< Only for the words of a message.
  /// The checkpoints are in the source's own cluster, so a failover may lose the newest ones.
  bool checkpoints_fail_over = false;
  bool recovers = false;  ///< The settings let the relay send missed rows by itself.
  /// The relay that last held the slot has reconnected within this time, if it still runs.
  std::chrono::milliseconds reconnect_time{4'000};
  bool takes_snapshot = false;  ///< A slot that the relay makes gets one (source.snapshot).
  bool insists = false;  ///< A person has asked for missed rows to be sent.
};

/// What to tell people about a slot that may be used.
struct SlotVerdict {
  bool adopted = false;  ///< Nothing was stored: this is the first time.
  std::vector<Error> warnings;

  bool has_gap() const { return std::ranges::any_of(warnings, &Error::events_may_be_missing); }
};

inline Error gap_warning(std::string message) { return with_gap(transient(std::move(message))); }

/// A time for `republish --since` that covers the rows committed after `delivered_until`; empty if
/// that is the epoch. A row has the time at which its transaction began, so it is ten minutes less.
std::string safe_since(WallTime delivered_until);

/// What delivery.on_slot_lost makes of this error: a stop, or a warning.
Result<Error> tolerate_loss(const Error& loss, OnSlotLost policy);

/// The checkpoint is of this server, or of one that it replicates.
Result<> check_same_cluster(const SlotIdentity& identity, const StoredPosition& stored,
                            SinkKind sink);

/// For a slot that is not sound. Fails if the checkpoint was written through other hosts, since the
/// server may then be a copy whose original is still in use.
Result<> check_same_hosts(const SlotIdentity& identity, const StoredPosition& stored);
/// Whether that check passes only because position record 1 had no hosts.
bool lacks_hosts(const SlotIdentity& identity, const StoredPosition& stored);

/// Fails for a position of another server, or of a history that this server does not have.
Result<> judge_server(const SlotIdentity& identity, Lsn wal_end, const StoredPosition& stored,
                      SinkKind sink);

/// The slot is missing; may a new one be made? `wal_end`: the server's.
Result<SlotVerdict> judge_missing_slot(const SlotIdentity& identity, Lsn wal_end,
                                       const std::optional<StoredPosition>& stored,
                                       const SlotPolicy& policy);

/// A witness of record 1 as the judge should see it when the receipts hold the `exact` position
/// beyond which no relay has confirmed the slot.
std::optional<StoredPosition> without_margin(std::optional<StoredPosition> stored,
                                             std::optional<Lsn> exact);

/// The stream runs from this slot; may rows be relayed? `fork`: where the stored timeline ended.
/// `replaces_lost`: a relay is known to have made this slot in place of a lost one.
Result<SlotVerdict> judge_slot(const SlotIdentity& identity, const StreamStart& start,
                               const std::optional<StoredPosition>& stored,
                               const SlotPolicy& policy, Lsn fork = {}, bool replaces_lost = false);

}  // namespace outrider
