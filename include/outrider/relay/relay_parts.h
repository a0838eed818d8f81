// What a Relay is given, and what it counts; shared by the classes that it consists of.
#pragma once

#include <chrono>
#include <cstdint>

#include "outrider/config/config.h"
#include "outrider/ports/checkpoint_store.h"
#include "outrider/ports/dead_letter_store.h"
#include "outrider/ports/observer.h"
#include "outrider/ports/sink.h"
#include "outrider/ports/source.h"
#include "outrider/relay/slot_judge.h"
#include "outrider/route/record_mapper.h"

namespace outrider {

class EventJournal;

/// All of them must outlive the relay.
struct RelayPorts {
  ChangeSource& source;
  EventSink& sink;
  CheckpointStore& checkpoints;
  RecordMapper& mapper;
  RelayObserver& observer;
  /// Null where the policy needs no store: it stops, or uses a dead-letter topic.
  DeadLetterWriter* letter_writer = nullptr;
  /// Null where nothing can be read back, and so nothing is retried.
  DeadLetterReader* letter_reader = nullptr;
  /// Null where nobody can ask what became of an event.
  EventJournal* journal = nullptr;
};

struct RelayOptions {
  std::uint64_t in_flight_records_max = 20'000;
  std::uint64_t in_flight_bytes_max = 5 * 1024 * 1024;
  std::chrono::milliseconds status_interval{5'000};
  std::chrono::milliseconds confirm_interval{5};
  std::chrono::milliseconds reconnect_first{100};
  std::chrono::milliseconds reconnect_max{10'000};
  std::chrono::milliseconds shutdown_timeout{30'000};
  /// After so many producer losses within a minute, each further one backs off.
  std::uint32_t sink_losses_max = 5;
  /// False for a command that a person waits for, such as a dry run. See StopRule.
  bool retry_configuration_errors = false;
  /// An earlier pipeline of this process has run with these settings.
  bool proven = false;
  std::uint64_t random_seed = 0;
  /// False for a dry run: positions are tracked but never told to the server.
  bool confirm = true;
  /// A turn so much later than it was asked for, while this thread did not work: the process stood
  /// still.
  std::chrono::milliseconds frozen_after{5'000};
  SlotPolicy slot;
  DeadLetterConfig dead_letters;
};

/// What happened so far; each only grows.
struct RelayCounters {
  std::uint64_t events = 0;                ///< Outbox rows handed to the sink.
  std::uint64_t acknowledged = 0;          ///< Events whose record the broker acknowledged.
  std::uint64_t letters_acknowledged = 0;  ///< The same for dead letters in a topic.
  std::uint64_t refused = 0;               ///< Rows that could not be decoded, routed or sent.
  std::uint64_t dead_letters = 0;          ///< Rows that left their place, followers included.
  std::uint64_t followers = 0;             ///< Of these, rows behind a parked key.
  std::uint64_t isolations = 0;    ///< Refused batches whose rows were sent again one by one.
  std::uint64_t topic_faults = 0;  ///< Attempts that failed because of the topic.
  std::uint64_t bytes = 0;         ///< Key, value and header bytes handed to the sink.
  std::uint64_t transactions = 0;  ///< Transactions with at least one event.
  std::uint64_t empty_transactions = 0;
  std::uint64_t other_tables = 0;  ///< Inserts into tables that are no outbox.
  std::uint64_t updates = 0;
  std::uint64_t deletes = 0;
  std::uint64_t truncates = 0;
  std::uint64_t messages = 0;    ///< Logical messages that are no events.
  std::uint64_t known_rows = 0;  ///< Rows sent again by the server and left out.
  std::uint64_t statuses = 0;
  std::uint64_t pauses = 0;
  std::uint64_t source_losses = 0;
  std::uint64_t sink_restarts = 0;
};

}  // namespace outrider
