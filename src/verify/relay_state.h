// RelayState: how far the relay has come, and which rows it has dead-lettered.
//
// Read from the slot, the position topic and the dead-letter queue, so no relay has to run, and a
// running one is not touched. Blocks. Everything it is given outlives it. Errors: those of the
// database and of Kafka.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/ports/position.h"
#include "verify/table_scan.h"
#include "verify/topic_scan.h"

namespace outrider::verify {

struct Letter {
  std::string table;
  std::string event_id;
  std::optional<std::int64_t> number;  ///< A dead letter in a topic has none.
  std::string reason;
  std::string error;
};
using LetterVisitor = std::function<Result<>(const Letter&)>;

class RelayState {
 public:
  /// If `kafka` is null, only the database is read.
  RelayState(const PipelineConfig& config, const Options& options, const ScannedTables& scanned,
             Database& database, KafkaClient* kafka, Activity& activity)
      : config_(config),
        options_(options),
        scanned_(scanned),
        database_(database),
        kafka_(kafka),
        activity_(activity) {}

  /// Returns the coverage stored in the relay's checkpoint. It may be called before the table scan.
  Result<Coverage> coverage();
  /// Gives a running relay Options::wait_seconds to pass all scanned rows.
  Result<RelayProgress> await_progress();
  Result<> read_dead_letters(const LetterVisitor& visit);
  /// The part of read_dead_letters() that needs Kafka.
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
  KafkaClient* const kafka_;
  Activity& activity_;
};

}  // namespace outrider::verify
