// Tenure is all that a relay remembers for as long as no other relay has held its slot: rows in
// flight, positions, refusals, parked keys and retries.
//
// A reconnect keeps it. When another relay has held the slot, Relay destroys it, and the next one
// learns everything from the slot, the checkpoint and the dead-letter table, as a new process
// would (docs/internals/design/checkpoints.md). Thread: loop. Pure.
#pragma once

#include "core/relay/ack_tracker.h"
#include "core/relay/confirmer.h"
#include "core/relay/publisher.h"
#include "core/relay/stream_handshake.h"
#include "core/relay/transaction_handler.h"

namespace outrider {

struct Tenure {
  Tenure(const RelayOptions& options, const RelayPorts& ports, RelayCounters& counters,
         Traffic& traffic)
      : handshake(options, ports, tracker),
        publisher(options, ports, tracker, handshake, counters, traffic),
        handler(ports, tracker, handshake, publisher, counters, traffic),
        confirmer(options) {}
  Tenure(const Tenure&) = delete;
  Tenure& operator=(const Tenure&) = delete;

  AckTracker tracker;
  StreamHandshake handshake;
  Publisher publisher;
  TransactionHandler handler;
  Confirmer confirmer;
  /// The flushed position when the last event was settled. No event lies between this and the
  /// present one, which moves with all WAL, also with that of the receipts.
  Lsn events_end;
  /// Once the slot is lost, acknowledgements are awaited until then.
  std::optional<MonoTime> ends_at;
};

}  // namespace outrider
