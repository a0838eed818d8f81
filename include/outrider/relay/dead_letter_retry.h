// DeadLetterRetry: sends dead letters again, one at a time, by command or by themselves.
//
// Reads letters from the place in batches, in the order they were stored, and offers one record at
// a time; the relay sends it alone, so a refusal is this letter's own. Letters of a parked key go
// in order and stop at the first that is refused; when none is left the key is released. Only a
// refusal of the record counts as an attempt; a topic or route that is away burns none, and the run
// goes on without its letters and their parked keys. Owns the letters being sent (bounded by the
// place's fetch limits). Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "outrider/config/config.h"
#include "outrider/ports/dead_letter_store.h"
#include "outrider/relay/destination.h"
#include "outrider/route/raw_row.h"
#include "outrider/route/record_mapper.h"

namespace outrider {

struct RetryRequest {
  DeadLetterFilter filter;
  std::string topic;         ///< Send there instead; empty: where the row belongs.
  bool release_key = false;  ///< All letters of filter.parked_key, then the key is free.
  bool ahead = false;        ///< Only the selected letters, although their key is parked.
};

struct RetryRefusal {
  std::int64_t number = 0;
  std::string event_id;
  Error error;
};

struct RetryProgress {
  static constexpr std::size_t kRefusalsMax = 20;

  bool running = false;
  bool cancelled = false;
  std::uint64_t delivered = 0;
  std::uint64_t refused = 0;
  std::uint64_t queued = 0;    ///< Polling: not sent here, the source gives them again.
  std::uint64_t skipped = 0;   ///< Behind a refused letter of the same key.
  std::optional<Error> error;  ///< Why letters were not tried.
  std::vector<RetryRefusal> refusals;  ///< The first kRefusalsMax.
};

class DeadLetterRetry {
 public:
  static constexpr std::uint32_t kBatch = 100;
  /// Marks sequences of retries at the sink; the tracker's never get there.
  static constexpr std::uint64_t kSequenceBit = 1ULL << 62;

  /// With a `jitter_seed`, letters that failed together do not come back together.
  DeadLetterRetry(RecordMapper& mapper, const DeadLetterConfig& config,
                  std::optional<std::uint64_t> jitter_seed);

  bool start(RetryRequest request);
  const RetryProgress& progress() const { return progress_; }
  /// Ends the run that a command has started, as soon as the letter in flight is answered.
  void cancel() { progress_.cancelled |= progress_.running; }
  /// Takes over the report of an earlier tenure's run, which has ended with that tenure.
  void inherit(RetryProgress progress);

  /// While on, no run begins and an automatic one is ended, so that letters can be removed without
  /// being sent. True as soon as none is on its way; ask again until then.
  bool hold(bool on);

  /// Read what is to be sent next. `may_begin`: else only what was asked for is taken.
  void drive(DeadLetterReader& place, bool may_begin, Now now);
  bool reading() const { return fetching_; }

  /// A record waits to be sent alone, and rows have had their turn since the last one.
  bool wants_turn(Now now) const {
    return record_ && !sent_ && !held_ && !is_cancelled() && now.mono >= rest_until_;
  }
  /// The key that is being released has got new letters: rows should wait until twice as many have
  /// left, or a key that is written faster than letters are sent would never be free.
  bool catching_up() const { return job_ && job_->owed > 0; }
  /// A letter is at hand, sent or not; the six below are of that one.
  bool has_letter() const { return record_.has_value(); }
  const StoredLetter& letter() const { return letters_.front(); }
  const Record& record() const { return *record_; }
  std::uint64_t sequence() const { return kSequenceBit | attempt_; }
  std::int64_t number() const { return letters_.front().number; }
  const RowPlace& row() const { return letters_.front().row; }
  const std::string& event_id() const { return letters_.front().event_id; }

  /// The letter that `point` names is the one to be sent next.
  bool awaits_sending(const ResumePoint& point) const {
    return record_ && !sent_ && point.retried_letter == number() && point.retried_row == row();
  }

  void sent() { sent_ = true; }
  /// The producer was replaced: what was sent is sent again.
  void lost();
  /// The checkpoint was read again, and has told whether a lost letter was committed.
  void session_opened(const DeadLetterReader& place);
  void delivered(DeadLetterReader& place, Now now);
  void refused(DeadLetterReader& place, const Error& error, bool uses_attempt, Now now);
  /// Its topic or route is away: the letter is left for another run, no attempt is burnt.
  void give_up(const Error& error, Now now, FaultScope scope = FaultScope::topic);

  /// A key of which no letter is left.
  std::optional<std::string> take_released_key();
  /// A row of this key was parked just now: the key is not free yet.
  void parked(std::string_view key);

  std::optional<MonoTime> deadline() const;

 private:
  struct Job {
    RetryRequest request;
    bool automatic = false;
    std::int64_t after = 0;
    std::uint64_t owed = 0;  ///< Letters to deliver before rows go on.
  };

  bool is_cancelled() const { return progress_.running && progress_.cancelled; }
  void take_batch(std::vector<StoredLetter> letters);
  void prepare(DeadLetterReader& place, Now now);
  void await_mapper(const Error& error, Now now);
  Result<> build(StoredLetter& letter);
  Result<> map_raw_row(StoredLetter& letter);
  void finish_letter(DeadLetterReader& place, const Error* error, Now now,
                     bool uses_attempt = true);
  std::chrono::milliseconds next_delay(const StoredLetter& letter, bool uses_attempt, Now now);
  void end_job(Now now);
  bool end_automatic_run();
  bool end_run();
  void put_down(bool with_followers, Now now);
  std::uint64_t layout_of(const Relation& relation);

  RecordMapper& mapper_;
  const DeadLetterConfig config_;
  const bool automatic_;
  std::optional<std::minstd_rand> jitter_;
  std::optional<Job> job_;
  std::deque<RetryRequest> waiting_;  ///< Keys to release, in this run.
  std::set<Destination> away_;        ///< In this run; bounded, see the .cc.
  bool held_ = false;
  bool left_one_ = false;  ///< Since the last drive(): no answer will wake us for the next letter.
  RetryProgress progress_;
  std::deque<StoredLetter> letters_;
  bool fetching_ = false;
  bool key_grew_ = false;
  std::optional<Record> record_;
  bool sent_ = false;
  bool in_doubt_ = false;  ///< The letter at hand was with a producer that is lost.
  std::uint64_t attempt_ = 0;
  MonoTime rest_until_{};
  MonoTime next_automatic_{};
  std::deque<std::string> released_;
  std::map<std::string, std::uint64_t> layouts_;  ///< By columns; bounded, see the .cc.
  std::uint64_t next_layout_ = 1;                 ///< An id is never used for other columns.
};

}  // namespace outrider
