// DeadLetterRetry: sends dead letters again, by command or by themselves.
//
// It takes turns with the rows. A letter that may well be refused goes alone, so that a refusal is
// its own. Once such a letter is delivered, those like it go in batches, whatever their keys. A
// parked lane leaves the run at its first letter that stays. Only a refusal of the record counts
// as an attempt; a topic or route that is away burns none. Owns one page of letters. Thread: loop.
// Pure.
#pragma once

#include <cstdint>
#include <list>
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
#include "core/relay/retry_pages.h"
#include "core/relay/retry_timer.h"

namespace outrider {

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
  std::uint64_t queued = 0;            ///< Polling: not sent here, the source gives them again.
  std::uint64_t skipped = 0;           ///< Behind a refused letter of the same key.
  std::optional<Error> error;          ///< Why letters were not tried.
  std::vector<RetryRefusal> refusals;  ///< The first kRefusalsMax.
};

class DeadLetterRetry {
 public:
  static constexpr std::uint64_t kSequenceBit = LetterBatch::kSequenceBit;

  /// True if the sequence number is that of a retried letter, and not of a row.
  static bool owns(std::uint64_t sequence) { return (sequence & kSequenceBit) != 0; }

  DeadLetterRetry(const RelayOptions& options, const RelayPorts& ports, const AckTracker& tracker,
                  const StreamHandshake& handshake, const RelayCounters& counters, Outlet& outlet,
                  LetterBook& book);

  /// False while another run is under way. An automatic one then ends as soon as it can.
  bool start(const RetryRequest& request);
  const RetryProgress& progress() const { return progress_; }
  /// Ends the run that a command has started, as soon as the letters in flight are answered.
  void cancel() { progress_.cancelled |= progress_.running; }
  /// Takes over the report of an earlier tenure's run, which has ended with that tenure.
  void inherit(RetryProgress progress);

  /// While on, no run begins and an automatic one is ended, so that letters can be removed without
  /// being sent. True as soon as none is on its way; ask again until then.
  bool hold(bool on);
  /// Ends an automatic run, so that the next reads its letters anew. False while letters are on
  /// their way, or a command's run lasts.
  bool drop_read_letters();

  /// Advances the retries, once per event loop iteration. Returns true if dead letters were resent
  /// to a transactional sink; the caller must then call mark() to commit them.
  bool serve(bool stopping, bool row_is_held, Now now);
  void mark(Now now);
  /// True if no further row should be read, because it is the retry's turn.
  bool rows_wait() const;
  /// True if not even a row that has been read may be sent.
  bool blocks_rows() const;
  bool reading() const { return fetching_; }
  std::size_t suspects() const { return run_ ? run_->suspects.size() : 0; }
  std::optional<MonoTime> deadline(Now now) const;

  // The sink's answers about a retried letter.
  void delivered(std::uint64_t sequence, Now now);
  void refused(const Refused& report, PoisonIsolator::Sent how, Now now);
  void turned_down(const TurnedDown& report, Now now);
  /// The producer was replaced: what is not delivered is sent again.
  void producer_lost(Now now);
  /// The checkpoint was read again, and tells whether a lost batch was committed.
  void session_opened(const std::optional<StoredPosition>& stored, Now now);
  /// A row has become a letter just now, of this lane if it parks one.
  void letter_stored(const std::optional<Lane>& lane, Now now);

 private:
  /// A sink with Refusals gets letters of so many keys at once, and of more while it takes them.
  /// Each may wait for a timeout, and a stop waits for all.
  static constexpr std::size_t kKeysFirst = 8;
  static constexpr std::size_t kKeysMax = 256;

  struct Run {
    RetryPages pages;
    bool automatic = false;
    std::string topic;  ///< As RetryRequest's.
    ReleasePace pace;
    /// The topics that have taken a letter, and the earlier faults of those letters.
    std::set<std::uint64_t> mended = {};
    std::set<std::int64_t> suspects = {};  ///< By number; at most a page.
    AbsentDestinations absent = {};
    std::size_t keys_max = kKeysFirst;
    /// The letters that a command has named one by one.
    std::vector<std::int64_t> named_numbers = {};
    std::vector<std::string> named_ids = {};
  };

  // The turn, in dead_letter_turn.cc.
  bool may_begin() const;
  bool awaits_commit() const;
  bool unresolved() const;
  bool follows_lost_row(const StoredLetter& letter) const;
  void pass_over_first(Now now);
  bool send_batch(bool alone, Now now);
  void fill_batch(Now now);
  ProduceResult send_letter(std::list<RetriedLetter>::iterator in_page, PoisonIsolator::Sent how,
                            Now now);
  /// A record waits to be sent, and rows have had their turn since the last one.
  bool wants_turn(Now now) const {
    return is_prepared_ && !held_ && !must_end() && now.mono >= rest_until_;
  }
  /// Rows should wait between two transactions, so that a release can reach its key's last letter.
  bool holds_rows() const { return run_ && run_->pace.holds_rows(); }

  // The run, in dead_letter_retry.cc.
  /// Reads what is to be sent next. `is_allowed`: else only what was asked for is taken.
  void drive(bool is_allowed, Now now);
  void begin_automatic_run(Now now);
  void fetch_page(Now now);
  /// Passes over the page's first letters until one can be sent.
  void prepare(Now now);
  bool must_end() const { return run_ && (run_->automatic ? command_waits_ : progress_.cancelled); }
  bool end_automatic_run() { return (!run_ || run_->automatic) && end_run(); }
  /// False while a page or a batch is under way.
  bool end_run();
  std::optional<MonoTime> run_deadline() const;
  bool is_superseded(const StoredLetter& letter) const;
  Record record_to_send(const StoredLetter& letter) const;
  std::optional<Destination> absent_destination(const StoredLetter& letter) const;

  // What becomes of a letter, in dead_letter_outcomes.cc.
  bool is_trusted(const StoredLetter& letter) const;
  std::uint64_t topic_of(const StoredLetter& letter) const;
  std::uint64_t fault_of(const StoredLetter& letter) const;
  RetryOutcome batch_name() const;
  void answer(std::uint64_t sequence, LetterBatch::Fate fate, Now now);
  void end_batch(Now now);
  void rejected(const RetriedLetter& letter, const Rejection& error, Now now,
                Blame blame = Blame::record);
  /// `asked` is the pause that the receiver wants, or zero.
  void count_refusal(const RetriedLetter& letter, const Error& error, bool uses_attempt, Now now,
                     std::chrono::milliseconds asked = {});
  /// The letter's topic or route is away, so it is left for another run.
  void give_up(const RetriedLetter& letter, const Error& error, FaultScope scope, Now now);
  void leave_for_absence(const RetriedLetter& letter, Destination absent, Now now);
  std::chrono::milliseconds next_delay(const StoredLetter& letter, bool uses_attempt, Now now);

  const RelayPorts ports_;
  Transactional* const transactions_;
  Refusals* const answers_;
  const DeadLetterConfig config_;
  const AckTracker& tracker_;
  const StreamHandshake& handshake_;
  const RelayCounters& counters_;
  Outlet& outlet_;
  LetterBook& book_;

  bool has_turn_ = false;
  bool is_next_ = false;  ///< It gets its turn when the open PostgreSQL transaction ends.
  /// With a sink that has Refusals, letters that failed together do not come back together.
  std::optional<std::minstd_rand> jitter_;
  RetryTimer timer_;
  std::optional<Run> run_;
  bool held_ = false;
  bool command_waits_ = false;
  /// Since the last drive(): no answer will wake us for the next letter or page.
  bool needs_timer_ = false;
  RetryProgress progress_;
  bool fetching_ = false;
  std::list<RetriedLetter> page_;  ///< The letters that the sink does not have.
  bool is_prepared_ = false;       ///< The first of them can begin a batch.
  MonoTime prepared_at_{};
  LetterBatch batch_;
  std::optional<RetryOutcome> in_doubt_;  ///< The batch that a lost producer had.
  MonoTime rest_until_{};
};

}  // namespace outrider
