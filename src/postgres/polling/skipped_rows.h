// SkippedRowWatch looks for the rows that no poll can see: those that were deleted at once, and
// those with a placeholder as their mark.
//
// The tables take turns. A turn reads the server's counters, and reads rows only if those give a
// reason. The polling source sends the statements and hands the answers back. Thread: loop. Errors:
// a failed statement finds nothing. Limits: each statement gets a second, and a turn is followed by
// a rest of kRestFactor times what it took to read rows.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "postgres/client/connection.h"
#include "postgres/polling/table_rotation.h"
#include "postgres/polling/vanished_rows.h"

namespace outrider {

class SkippedRowWatch {
 public:
  /// Between two turns of one table, at least.
  static constexpr std::chrono::milliseconds kInterval{5'000};
  static constexpr std::chrono::milliseconds kRestMin{250};
  static constexpr int kRestFactor = 50;
  /// A search of the whole table reads so many pages in a turn, and waits so many turns to begin.
  static constexpr std::int64_t kPagesPerTurn = 512;
  static constexpr int kTurnsBetweenSearches = 12;

  /// Both outlive it.
  SkippedRowWatch(const PipelineConfig& pipeline, const TableRotation& tables)
      : pipeline_(pipeline), tables_(tables) {}

  /// The relay has not polled for a while, and an operator may have deleted rows meanwhile.
  void forget_counts();
  void on_batch(const QualifiedName& table, std::size_t rows);

  MonoTime deadline() const { return due_at_; }
  bool due(MonoTime now) const { return now >= due_at_; }
  /// Returns nothing if no table is ready for a turn.
  std::optional<std::string> ask(MonoTime now);
  /// Returns a new finding. `pooled`: other relays' sessions cannot be recognised.
  std::optional<Error> take(const Answer& answer, bool pooled, MonoTime now);
  /// Appends the findings that still hold.
  std::vector<Error> added_to(std::vector<Error> problems) const;

 private:
  enum class Step : std::uint8_t { counts, ends, pages, kept, over };

  struct Watched {
    std::optional<VanishedRows> vanished;
    std::int64_t taken = 0;
    std::optional<std::int64_t> unmarked;  ///< The inserts beyond the updates, at the last turn.
    std::int64_t pages = 0;
    bool wants_ends = true;
    bool wants_search = true;
    int turns_to_search = kTurnsBetweenSearches;
    std::int64_t next_page = 0;  ///< The search reads from here up to `end_page`.
    std::int64_t end_page = 0;
    std::int64_t pages_per_turn = kPagesPerTurn;
    std::optional<Error> placeholder;
    Step found_by = Step::over;  ///< That step is repeated until the placeholder is gone.
    std::optional<Error> loss;
  };

  const PolledTable* table() const;
  bool turn_to_next_table();
  void take_counts(Watched& watched, TableCounts counts);
  std::optional<Error> take_placeholder(Watched& watched, const QueryResult& rows);
  std::optional<Error> take_kept(Watched& watched, const QueryResult& rows);
  bool needs(const Watched& watched, Step step) const;
  void end_turn(MonoTime now);

  const PipelineConfig& pipeline_;
  const TableRotation& tables_;
  std::map<QualifiedName, Watched> watched_;
  QualifiedName turn_;
  Step step_ = Step::over;
  MonoTime due_at_{};
  MonoTime asked_at_{};
  MonoTime::duration reading_{};  ///< In this turn.
};

}  // namespace outrider
