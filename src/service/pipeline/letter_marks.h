// LetterMarks keeps a dead letter from following the republish of its row.
//
// The letter holds an older copy, which would undo a correction. So such a row waits until its
// letter is marked in the table, and until the slot's holder has dropped what it had read before.
// If the mark cannot be stored, the republish fails with that row unsent. Thread: loop. Limits:
// kListedMax letters are kept in memory, and beyond them every row costs a statement.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/model/kafka_record.h"
#include "postgres/client/side_connection.h"
#include "postgres/dead_letters/dead_letter_sql.h"

namespace outrider {

class Relay;

class LetterMarks {
 public:
  /// `live` is null or outlives this.
  LetterMarks(EventLoop& loop, const PipelineConfig& config, Relay* live);

  /// If false, offer the same row again after drive().
  bool lets_pass(const OutboxEvent& event, const Record& record);
  Result<> drive(Now now);
  Trouble trouble() const;
  std::optional<MonoTime> deadline() const;

 private:
  static constexpr std::size_t kListedMax = 1'000'000;

  /// How far the waiting row has got.
  enum class Step : std::uint8_t { none, list, mark, await_holder, pass };

  Result<> advance(Now now);
  Result<> take_page(const Answer& answer);
  Result<> take_mark(const Answer& answer);

  const std::string slot_;
  Relay* const live_;
  SideConnection runner_;
  /// The hash of each letter's table and id, with its number. Sorted once `is_listed_`.
  std::vector<std::pair<std::size_t, std::int64_t>> letters_;
  std::int64_t listed_until_ = 0;
  bool is_listed_ = false;
  Step step_ = Step::none;
  bool has_advanced_ = false;  ///< In the last drive(), so the row should be offered again.
  std::size_t marked_ = 0;     ///< The hash of the row that `mark_` is about.
  Statement mark_;
  MonoTime driven_at_{};
};

}  // namespace outrider
