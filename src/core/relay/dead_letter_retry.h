// DeadLetterRetry: sends dead letters again, by command or by themselves.
//
// Reads letters from the place in pages, in the order they were stored, and takes turns with the
// rows to send one alone, so a refusal is this letter's own. Letters of a parked key go in order
// and in batches, and stop at the first that is refused; when none is left the key is released.
// Only a refusal of the record counts as an attempt; a topic or route that is away burns none, and
// the run goes on without its letters and their parked keys. Owns the letters being sent (bounded
// by the place's fetch limits). Thread: loop. Pure.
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

#include "config/config.h"
#include "core/ports/dead_letter_store.h"
#include "core/relay/destination.h"
#include "core/relay/letter_batch.h"
#include "core/relay/letter_book.h"
#include "core/relay/outlet.h"
#include "core/relay/release_pace.h"
#include "core/route/raw_row.h"
#include "core/route/record_mapper.h"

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
  static constexpr std::uint32_t kPage = 100;
  static constexpr std::uint64_t kSequenceBit = LetterBatch::kSequenceBit;

  /// True if the sequence number is that of a retried letter, and not of a row.
  static bool owns(std::uint64_t sequence) { return (sequence & kSequenceBit) != 0; }

  DeadLetterRetry(const RelayOptions& options, const RelayPorts& ports, const AckTracker& tracker,
                  const StreamHandshake& handshake, const RelayCounters& counters, Outlet& outlet,
                  LetterBook& book);

  bool start(RetryRequest request);
  const RetryProgress& progress() const { return progress_; }
  /// Ends the run that a command has started, as soon as the letters in flight are answered.
  void cancel() { progress_.cancelled |= progress_.running; }
  /// Takes over the report of an earlier tenure's run, which has ended with that tenure.
  void inherit(RetryProgress progress);

  /// While on, no run begins and an automatic one is ended, so that letters can be removed without
  /// being sent. True as soon as none is on its way; ask again until then.
  bool hold(bool on);

  /// Advances the retries, once per event loop iteration. Returns true if dead letters were resent
  /// to a transactional sink; the caller must then call mark() to commit them.
  bool serve(bool stopping, bool row_is_held, Now now);
  void mark(Now now);
  /// True if no further row should be read, because it is the retry's turn.
  bool rows_wait() const;
  /// True if not even a row that has been read may be sent.
  bool blocks_rows() const;
  bool reading() const { return fetching_; }
  std::size_t suspects() const { return job_ ? job_->suspects.size() : 0; }
  std::optional<MonoTime> deadline(Now now) const;

  // The sink's answers about a retried letter.
  void delivered(std::uint64_t sequence, Now now);
  void refused(const Refused& report, PoisonIsolator::Sent how, Now now);
  void turned_down(const TurnedDown& report, Now now);
  /// The producer was replaced: what is not delivered is sent again.
  void producer_lost(Now now);
  /// The checkpoint was read again, and tells whether a lost batch was committed.
  void session_opened(const std::optional<StoredPosition>& stored, DeadLetterReader& place,
                      Now now);
  /// A row of this key was parked just now: the key is not free yet.
  void parked(std::string_view key);

 private:
  struct Job {
    RetryRequest request;
    bool automatic = false;
    ReleasePace pace;
    std::int64_t after = 0;
    std::set<Destination> working = {};    ///< The topics that have taken a letter of this release.
    std::set<std::int64_t> suspects = {};  ///< By number; at most a page.
  };

  // The turn, in dead_letter_turn.cc.
  bool may_begin() const;
  bool awaits_commit() const;
  bool unresolved() const;
  bool follows_lost_row(const StoredLetter& letter) const;
  bool send_batch(bool alone, Now now);
  ProduceResult send_letter(const Record& record, PoisonIsolator::Sent how, Now now);
  void rejected(const Rejection& error, Now now, Blame blame = Blame::record);

  /// Prolongs the rows' turn after a batch that has stopped them. Call it before drive().
  void let_rows_catch_up(bool rows_are_behind, Now now);
  /// Read what is to be sent next. `is_allowed`: else only what was asked for is taken.
  void drive(DeadLetterReader& place, bool is_allowed, Now now);
  /// A record waits to be sent, and rows have had their turn since the last one.
  bool wants_turn(Now now) const {
    return record_ && batch_.empty() && !held_ && !is_cancelled() && now.mono >= rest_until_;
  }
  /// Rows should wait between two transactions, so that a release can reach its key's last letter.
  bool holds_rows() const { return job_ && job_->pace.holds_rows(); }
  /// Returns when holds_rows() ends at the latest.
  std::optional<MonoTime> hold_deadline() const {
    return job_ ? job_->pace.deadline() : std::nullopt;
  }
  std::optional<MonoTime> run_deadline() const;

  /// The letter at hand. It is the first of the batch that is or will be sent.
  const StoredLetter& letter() const { return letters_.front(); }
  /// True if that letter is likely to be refused, and so makes a batch by itself.
  bool goes_alone() const { return !is_trusted(letter(), *record_); }
  /// The letters that the sink has taken, and the one that would be next.
  std::size_t batch_size() const { return batch_.size(); }
  const StoredLetter& next_letter() const { return letters_[batch_.size()]; }
  std::uint64_t next_sequence() const { return batch_.next_sequence(); }
  /// Returns the record of next_letter(), if there is one that may join the batch.
  std::optional<Record> next_record();
  const StoredLetter& letter_of(std::uint64_t sequence) const {
    return letters_[batch_.index_of(sequence)];
  }
  Record record_of(const StoredLetter& letter) const;
  /// Names the batch in a checkpoint.
  void name_batch(ResumePoint& point) const;

  void count_delivery(std::uint64_t sequence, DeadLetterReader& place, Now now);
  /// Ends the batch at a letter that the sink has refused, which becomes the one at hand. Those
  /// before it were delivered, and the sink no longer has those behind it.
  void stop_at(std::uint64_t sequence, DeadLetterReader& place, Now now);
  /// The letter at hand was refused.
  void count_refusal(DeadLetterReader& place, const Error& error, bool uses_attempt, Now now);
  /// Its topic or route is away: the letter is left for another run, no attempt is burnt.
  void give_up(const Error& error, Now now, FaultScope scope = FaultScope::topic);
  /// A key of which no letter is left.
  std::optional<std::string> take_released_key();

  bool is_cancelled() const { return progress_.running && progress_.cancelled; }
  void begin_job(RetryRequest request, bool automatic);
  void fetch_page(DeadLetterReader& place, Now now);
  void take_page(std::vector<StoredLetter> letters, Now now);
  void prepare(DeadLetterReader& place, Now now);
  void await_mapper(const Error& error, Now now);
  Result<Record> build(StoredLetter& letter);
  Result<> map_raw_row(StoredLetter& letter);
  bool is_trusted(const StoredLetter& letter, const Record& record) const;
  void take_commit(const ResumePoint& point, DeadLetterReader& place, Now now);
  void end_batch(DeadLetterReader& place, Now now);
  std::chrono::milliseconds next_delay(const StoredLetter& letter, bool uses_attempt, Now now);
  void end_job(Now now);
  bool end_automatic_run();
  bool end_run();
  void put_down(Now now);
  std::uint64_t layout_of(const Relation& relation);

  const RelayPorts ports_;
  Transactional* const transactions_;
  Refusals* const answers_;
  const DeadLetterConfig config_;
  const bool automatic_;
  const AckTracker& tracker_;
  const StreamHandshake& handshake_;
  const RelayCounters& counters_;
  Outlet& outlet_;
  LetterBook& book_;

  bool has_turn_ = false;
  bool is_next_ = false;  ///< It gets its turn when the open PostgreSQL transaction ends.
  /// With a sink that has Refusals, letters that failed together do not come back together.
  std::optional<std::minstd_rand> jitter_;
  std::optional<Job> job_;
  std::deque<RetryRequest> waiting_;  ///< Keys to release, in this run.
  std::set<Destination> away_;        ///< In this run; bounded, see the .cc.
  bool held_ = false;
  /// Since the last drive(): no answer will wake us for the next letter or page.
  bool needs_timer_ = false;
  RetryProgress progress_;
  std::deque<StoredLetter> letters_;
  bool fetching_ = false;
  bool key_grew_ = false;
  std::optional<Record> record_;
  MonoTime prepared_at_{};
  LetterBatch batch_;      ///< The first of `letters_`.
  bool in_doubt_ = false;  ///< The first letters were with a producer that is lost.
  MonoTime rest_until_{};
  MonoTime next_automatic_{};
  std::deque<std::string> released_;
  std::map<std::string, std::uint64_t> layouts_;  ///< By columns; bounded, see the .cc.
  std::uint64_t next_layout_ = 1;                 ///< An id is never used for other columns.
};

}  // namespace outrider
