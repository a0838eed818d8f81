// The interfaces (ports), options and counters that Relay shares with its components.
#pragma once

#include <chrono>
#include <cstdint>

#include "config/config.h"
#include "core/ports/checkpoint_store.h"
#include "core/ports/dead_letter_store.h"
#include "core/ports/observer.h"
#include "core/ports/sink.h"
#include "core/ports/source.h"
#include "core/ports/write_pace.h"
#include "core/relay/slot_judge.h"
#include "core/route/record_mapper.h"

namespace outrider {

class EventJournal;
class EventTracer;
class ForeignLanes;
class Peers;
class ReceiptStore;
class SlotReplacement;
class TableRecovery;

/// The interfaces that the relay works through. All of them must outlive the relay.
struct RelayPorts {
  ChangeSource& source;
  EventSink& sink;
  CheckpointStore& checkpoints;
  RecordMapper& mapper;
  RelayObserver& observer;
  /// The dead-letter store; null if bad rows stop the relay or go to a dead-letter topic.
  DeadLetterWriter* letter_writer = nullptr;
  /// Reads stored dead letters. If it is null, dead letters cannot be retried.
  DeadLetterReader* letter_reader = nullptr;
  /// Records recent events for `outrider trace` and `tail`; null if nothing can query them.
  EventJournal* journal = nullptr;
  /// Records which rows were sent; null if the pipeline keeps no receipts.
  ReceiptStore* receipts = nullptr;
  /// Tells of the other relays of the slot; null if the source has no slot to share.
  Peers* peers = nullptr;
  /// Sends missed rows from their tables; null if they are only reported.
  TableRecovery* table_recovery = nullptr;
  /// Replaces a lost slot before the relay stops; null if it stays lost.
  SlotReplacement* replacement = nullptr;
  /// Makes spans of events; null if spans are off.
  EventTracer* tracer = nullptr;
  /// The keys that another relay has parked; null unless this one sends rows beside it.
  ForeignLanes* foreign_lanes = nullptr;
};

struct RelayOptions {
  std::uint64_t in_flight_records_max = 20'000;
  std::uint64_t in_flight_bytes_max = 5 * 1024 * 1024;
  std::chrono::milliseconds status_interval{5'000};
  std::chrono::milliseconds confirm_interval{5};
  /// Without receipts; with them a checkpoint follows their position.
  WritePace checkpoint_pace = WritePace(SourceConfig());
  std::chrono::milliseconds reconnect_first{100};
  std::chrono::milliseconds reconnect_max{10'000};
  std::chrono::milliseconds shutdown_timeout{30'000};
  /// After this many producer failures in a minute, further producer restarts are delayed.
  std::uint32_t sink_losses_max = 5;
  /// True if configuration errors, such as a rejected login, are retried when the same settings
  /// have worked before. False for interactive commands, such as a dry run. See StopRule.
  bool retry_configuration_errors = false;
  /// True if an earlier pipeline of this process has run with these settings, so that they are
  /// known to work.
  bool proven = false;
  std::uint64_t random_seed = 0;
  /// Whether to confirm positions to the slot. A dry run only tracks them.
  bool confirm = true;
  /// If the event loop runs this much later than scheduled, not counting CPU time, the process is
  /// assumed to have been suspended.
  std::chrono::milliseconds frozen_after{5'000};
  /// A relay that has left the slot to a standby stays away for so long.
  std::chrono::milliseconds yield_time{2'500};
  SlotPolicy slot;
  /// The rate limit counts only dead letters that have no delivery between them.
  bool limits_only_streaks = false;
  DeadLetterConfig dead_letters;
};

/// Monotonic counters of the relay's activity.
struct RelayCounters {
  std::uint64_t events = 0;                ///< Outbox rows handed to the sink.
  std::uint64_t acknowledged = 0;          ///< Events whose record the broker acknowledged.
  std::uint64_t letters_acknowledged = 0;  ///< Acknowledged records of the dead-letter topic.
  std::uint64_t refused = 0;               ///< Rows that could not be decoded, routed or sent.
  std::uint64_t dead_letters = 0;          ///< All rows that became dead letters, for any reason.
  std::uint64_t followers = 0;             ///< Rows that only wait in the dead-letter table.
  std::uint64_t isolations = 0;    ///< Refused batches whose rows were sent again one by one.
  std::uint64_t topic_faults = 0;  ///< Sends that failed with a topic or route error.
  std::uint64_t bytes = 0;         ///< Key, value and header bytes handed to the sink.
  std::uint64_t transactions = 0;  ///< Transactions with at least one event.
  std::uint64_t empty_transactions = 0;
  std::uint64_t other_tables = 0;  ///< Inserts into tables that are not outboxes.
  std::uint64_t filtered = 0;      ///< Events that the filter does not select.
  std::uint64_t updates = 0;
  std::uint64_t deletes = 0;
  std::uint64_t truncates = 0;
  std::uint64_t messages = 0;    ///< Logical messages that are not events.
  std::uint64_t known_rows = 0;  ///< Replayed rows that were skipped as already handled.
  std::uint64_t statuses = 0;
  std::uint64_t pauses = 0;
  std::uint64_t source_losses = 0;
  std::uint64_t sink_restarts = 0;
  std::uint64_t tenures_ended = 0;  ///< By another relay that held the slot, or for a recovery.
};

}  // namespace outrider
