// DeadLetterTable: dead letters in a table of PostgreSQL, the store of most pipelines.
//
// One session of its own with synchronous_commit=on, never the stream's, so that a letter is
// durable when its statement has succeeded. Work is done in the order it came; letters that wait
// share a statement. What was under way when a connection broke is done again, which changes
// nothing: a row has one name, an outcome one token. Owns the connection; the loop outlives it.
// Counts the letters between the work, and many of them seldom unless it has changed some.
// Thread: loop; nothing blocks but name look-up in libpq. Errors of drive(): what somebody has to
// put right (no table, no grant, another version, a standby). These and all others, a full disk or
// a read-only server included, are retried with backoff and named by trouble().
// Limits: letters waiting, by number and bytes (one is always taken); parked keys at open().
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <variant>
#include <vector>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/ports/dead_letter_store.h"
#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"
#include "postgres/dead_letters/dead_letter_sql.h"

namespace outrider {

struct DeadLetterTableOptions {
  DsnProvider dsn;
  bool own_dsn = false;  ///< dead_letters.dsn is set; else `dsn` is the source's.
  SourceConfig source;   ///< For its timeouts and backoff.
  std::chrono::milliseconds retry_first{5'000};  ///< A new letter is due after so long.
  std::uint32_t attempts_max = 5;
  bool retries_parking = true;  ///< The relay itself retries a letter that parks a key,
  bool retries_others = true;   ///< and any other, up to `attempts_max`.
  std::uint64_t parked_keys_max = 10'000;
  bool parks_by_topic = false;  ///< A key counts once for each topic.
  std::size_t waiting_letters_max = 1'000;
  std::uint64_t waiting_bytes_max = 8 * 1024 * 1024;
  /// Gives this relay's WAL sender, or 0 while it has none; nothing if the slot is on another
  /// server than the table.
  std::function<HolderFence()> holder = [] { return HolderFence(); };
  std::chrono::milliseconds store_interval{0};  ///< Between two statements with few letters.
};

/// The options of a pipeline; `dsn` yields dead_letters.dsn, or source.dsn where that is empty.
DeadLetterTableOptions dead_letter_table_options(const PipelineConfig& config, DsnProvider dsn);

class DeadLetterTable final : public DeadLetterWriter, public DeadLetterReader {
 public:
  DeadLetterTable(EventLoop& loop, DeadLetterTableOptions options, NoteSink note,
                  const Connector& connector = libpq_connector);

  void open(const SlotIdentity& identity, Now now) override;
  /// Opens the table for a standby, which only counts and lists the letters. Until the next open(),
  /// no parked keys are read and drive() returns no error.
  void observe(const SlotIdentity& identity, Now now);
  bool ready() const override { return ready_; }
  const std::vector<ParkedKey>& parked_keys() const override { return parked_keys_; }
  void read_again(Now now) override;
  void set_storing(bool on) override { storing_ = on; }
  void forget_stores() override;
  void end_tenure(Now now) override;
  bool remembers_discards() const override { return has_discards_; }
  bool names_rows() const override { return true; }

  Result<> drive(Now now) override;

  Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence, Now now) override;
  bool next_stored(std::uint64_t& sequence) override;

  void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
             Now now) override;
  std::optional<std::vector<StoredLetter>> take_fetched() override;

  void resolve(const RetryOutcome& outcome, Now now) override;
  void discard(std::int64_t number, Now now) override;
  std::size_t unresolved() const override { return unresolved_; }

  Trouble trouble() const override;
  std::optional<MonoTime> deadline() const override;

  /// How many letters the table holds for this slot: the last count and those stored since. Nothing
  /// while that is not known: not opened, or no connection.
  const std::optional<LetterSummary>& summary() const { return summary_; }
  MonoTime summary_at() const { return summary_at_; }
  static constexpr std::chrono::seconds kSummaryInterval{10};

  /// The refused events that store() has taken, and that are not in the table yet.
  std::uint64_t unstored_refusals() const;
  std::size_t waiting_letters() const { return waiting_letters_; }
  std::uint64_t reconnects() const { return reconnects_; }

 private:
  struct Store {
    EncodedLetter letter;
    std::uint64_t sequence = 0;
    MonoTime since{};
  };
  struct Remove {
    RetryOutcome batch;  ///< If its row is empty, the number alone counts.
    bool discards = false;
  };
  using Work = std::variant<Store, Remove, LetterRefusal, LetterFetch>;

  using Request = Result<> (DeadLetterTable::*)(Now);
  using OnRows = Result<> (DeadLetterTable::*)(const QueryResult&, Now);

  Result<> advance(Now now);
  Result<> read_facts(Now now);
  Result<> read_version(Now now);
  Result<> load_parked_keys(Now now);
  Result<> serve(Now now);
  Result<> send_work(Now now);
  Result<> send(const Statement& statement, OnRows on_rows, Now now);
  std::vector<LetterToInsert> first_stores(Now now) const;
  Result<bool> judge_stored(const QueryResult& rows);
  Statement removals();
  Statement refusals();
  Result<> on_facts(const QueryResult& rows, Now now);
  Result<> on_version(const QueryResult& rows, Now now);
  Result<> on_parked_keys(const QueryResult& rows, Now now);
  Result<> on_summary(const QueryResult& rows, Now now);
  Result<> on_work_done(const QueryResult& rows, Now now);
  Result<> take_work_result(const QueryResult& rows, Now now);
  void drop_void_retry_times(std::vector<StoredLetter>& letters) const;
  void count_stores(bool are_new, Now now);
  Result<> on_refused(const ServerError& refusal, Now now);
  Result<> on_lost(Error error);
  void back_off(const Error& error, Now now);
  bool reads_discards(const LetterFetch& fetch) const {
    return fetch.filter.with_discarded && has_discards_;
  }
  bool has_work() const;
  MonoTime work_due() const;
  void finish(Work& work);
  void drop_connection(Now now);
  void forget_statement();
  void forget_summary();
  Result<> recovered(Now now);

  DeadLetterTableOptions options_;
  NoteSink note_;
  SideConnection runner_;
  std::mt19937_64 tokens_;
  std::optional<SlotIdentity> identity_;
  std::optional<Error> failure_;
  QueryResult facts_;
  /// Sent whenever the session is idle. Only success moves it on, so a refused one is repeated.
  Request request_ = &DeadLetterTable::read_facts;
  bool ready_ = false;
  bool storing_ = true;
  bool observes_ = false;
  bool has_discards_ = false;
  bool heavy_ = false;  ///< libpq keeps its largest buffer until the connection is closed.
  std::vector<ParkedKey> parked_keys_;
  std::deque<Work> work_;
  std::size_t checking_ = 0;   ///< So many of the first: not all were stored, are they there?
  int times_missing_ = 0;      ///< In a row.
  std::size_t under_way_ = 0;  ///< So many of the first in `work_` are in the statement that runs.
  std::size_t waiting_letters_ = 0;
  std::uint64_t waiting_bytes_ = 0;
  std::size_t unresolved_ = 0;
  std::deque<std::uint64_t> stored_;
  std::optional<std::vector<StoredLetter>> fetched_;
  MonoTime asked_at_{};
  std::optional<LetterSummary> summary_;
  MonoTime summary_at_{};
  MonoTime next_store_{};
  MonoTime next_summary_{};
  MonoTime summary_affordable_at_{};
  Trouble trouble_;
  std::uint64_t reconnects_ = 0;
};

}  // namespace outrider
