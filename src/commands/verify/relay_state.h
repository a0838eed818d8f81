// RelayState reads the relay's progress and the rows that it has dead-lettered.
//
// It reads the slot, the checkpoint topic and the dead-letter queue, so it needs no running relay
// and disturbs none. Calls block, and return database and Kafka errors. The constructor's arguments
// must outlive the object.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "commands/verify/table_scan.h"
#include "commands/verify/topic_scan.h"
#include "core/ports/position.h"

namespace outrider::verify {

struct Letter {
  std::string table;
  std::string event_id;
  /// The dead letter's number in its table; unset if it is stored in a topic.
  std::optional<std::int64_t> number;
  std::string reason;
  std::string error;
  std::string key;
};
using LetterVisitor = std::function<Result<>(const Letter&)>;

class RelayState {
 public:
  /// If `kafka` is null, only the database is read.
  RelayState(const PipelineConfig& config, const Options& options, const ScannedTables& scanned,
             Database& database, KafkaReader* kafka, Activity& activity)
      : config_(config),
        options_(options),
        scanned_(scanned),
        database_(database),
        kafka_(kafka),
        activity_(activity) {}

  /// Waits up to Options::wait_seconds for a running relay to advance the slot past all scanned
  /// rows, and returns the relay's progress.
  Result<RelayProgress> await_progress();
  Result<> read_dead_letters(const LetterVisitor& visit);
  /// Visits the dead letters in the Kafka dead-letter topic. read_dead_letters() calls this too.
  Result<> read_letter_topic(const LetterVisitor& visit);

 private:
  Result<RelayProgress> await_slot();
  Result<std::optional<StoredPosition>> stored_position();
  Result<bool> snapshot_is_due(bool has_slot);
  Result<> read_whole_topic(const std::string& topic, const RecordVisitor& visit);
  Result<> read_letter_table(Database& database, const LetterVisitor& visit);
  Result<> read_polled_letters(std::uint32_t index, const LetterVisitor& visit);

  const PipelineConfig& config_;
  const Options& options_;
  const ScannedTables& scanned_;
  Database& database_;
  KafkaReader* const kafka_;
  Activity& activity_;
};

}  // namespace outrider::verify
