// PollingLetters: refused rows of the tables that are polled; they stay where they are.
//
// To the core a dead-letter store that is done at once, since nothing leaves the table: the source
// notes the refusal in the row when it marks the batch, and holds back later rows of the key from
// then on. To the commands the refused rows themselves: `retry` resets their attempts, `discard`
// marks them as processed without sending them. Owns a session that is open only while a command
// wants something. Outlived by the source and the loop. Thread: loop. Errors of that session are
// tried again without an end and named by trouble(). Of several tables each is asked in turn, and
// one that is dropped or has a problem is passed over.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/loop/event_loop.h"
#include "core/ports/dead_letter_store.h"
#include "postgres/client/side_connection.h"
#include "postgres/dead_letters/dead_letter_sql.h"
#include "postgres/polling/polling_source.h"

namespace outrider {

class PollingLetters final : public DeadLetterWriter, public DeadLetterReader {
 public:
  PollingLetters(EventLoop& loop, PollingSource& source,
                 const Connector& connector = libpq_connector);

  void open(const SlotIdentity&, Now) override {}
  bool ready() const override { return source_.knows_tables(); }
  const std::vector<ParkedKey>& parked_keys() const override { return none_; }
  bool takes_over_keys() override;
  Result<> drive(Now now) override;
  Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence, Now now) override;
  bool next_stored(std::uint64_t& sequence) override;
  void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
             Now now) override;
  std::optional<std::vector<StoredLetter>> take_fetched() override;
  void resolve(const RetryOutcome&, Now) override {}
  void discard(std::int64_t number, Now now) override;
  std::size_t unresolved() const override { return discards_; }
  Trouble trouble() const override { return runner_.trouble(); }
  std::optional<MonoTime> deadline() const override;

  /// Try refused rows again from the first attempt on; false while another retry runs.
  bool start_retry(const DeadLetterFilter& filter);
  bool retrying() const { return retries_ > 0; }
  std::uint64_t retried() const { return retried_; }

  /// Rows that are refused for good, as last counted.
  const std::optional<LetterSummary>& summary() const { return summary_; }

 private:
  struct Work {
    QualifiedName table;
    std::string sql;
    std::function<void(const QueryResult&)> on_rows;  ///< Without rows if it is passed over.
    bool is_discard = false;
  };
  struct Found {
    StoredLetter letter;
    QualifiedName table;
  };
  struct Chosen {
    std::int64_t number = 0;
    const QualifiedName* table = nullptr;  ///< In chosen_tables_.
  };
  void read_page(std::int64_t after, std::uint32_t count);
  void on_page(std::uint32_t count);
  void give_chosen(std::uint32_t count);
  void give_found();
  bool passes_over(const Work& work, const ServerError& refusal) const;
  Result<> send_next(Now now);
  void on_fetched(const QualifiedName& table, const QueryResult& rows, std::uint32_t count);

  PollingSource& source_;
  SideConnection runner_;
  const std::vector<ParkedKey> none_;
  std::deque<std::uint64_t> stored_;
  std::uint64_t batches_ = 0;
  std::deque<Work> work_;
  std::size_t discards_ = 0;
  std::size_t retries_ = 0;  ///< Tables that are still to be asked.
  std::size_t fetches_ = 0;
  DeadLetterFilter filter_;  ///< Of the last fetch.
  std::vector<Found> found_;  ///< By the last fetch, in the order of their numbers.
  std::deque<Chosen> chosen_;  ///< The rows that a discard has yet to get.
  std::set<QualifiedName> chosen_tables_;
  std::uint64_t retried_ = 0;
  std::optional<std::vector<StoredLetter>> fetched_;
  std::optional<LetterSummary> summary_;
};

}  // namespace outrider
