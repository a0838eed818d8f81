// TableRotation schedules the tables that a pipeline polls.
//
// Tables take turns, one statement or batch each. A table with unprocessed rows follows its own
// PollSchedule; idle tables are checked together in one statement, a "survey". A failing table is
// retried later, and is reported if it keeps failing and outbox.tables still selects it. If just
// one table is configured, by name, it is always polled directly, even after a failure. No I/O:
// PollingSource sends the statement that next() asks for and reports the result. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/model/change.h"
#include "postgres/client/notes.h"
#include "postgres/polling/poll_schedule.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/polling/table_listing.h"

namespace outrider {

class TableRotation {
 public:
  static constexpr std::chrono::milliseconds kListEvery{2'000};
  /// The most idle tables that one statement checks for rows. The limit protects the server's
  /// shared lock table, since the statement locks each table and its indexes.
  static constexpr std::size_t kSurveyedMax = 32;
  /// To bound the server's load, the interval between checks of all idle tables for new rows is at
  /// least this duration times the number of tables.
  static constexpr std::chrono::milliseconds kSweepPerTable{2};
  /// A table may fail this long unreported, since a migration may create it and grant access in
  /// separate transactions.
  static constexpr std::chrono::milliseconds kGrace{1'000};
  static constexpr std::chrono::milliseconds kRetryFirst{250};
  static constexpr std::chrono::milliseconds kRetryMax{30'000};
  /// The most warnings about polled tables that are logged per minute. The limit applies separately
  /// to failures and to advice.
  static constexpr int kNotesMax = 20;

  enum class Step : std::uint8_t { none, list, inspect, survey, poll };

  struct Table {
    enum class Stage : std::uint8_t { unchecked, quiet, busy };
    struct Failure {
      Error error;
      MonoTime since{};
      std::chrono::milliseconds pause = kRetryFirst;
      bool lasts = false;  ///< True if the table has failed for longer than its grace period.
      /// True once the failure is reported. That happens only after a catalog query has confirmed
      /// that the table was not simply dropped.
      bool reported = false;
    };

    bool has_problem() const { return failure && failure->reported; }

    QualifiedName name;
    PollSchedule schedule;
    /// The table's polling statements, built when its columns were last inspected.
    std::optional<PollingSql> sql = {};
    Relation relation = {};
    Stage stage = Stage::unchecked;
    std::string version = {};
    /// When to inspect the table's columns next; zero if the table is new or has changed.
    MonoTime inspect_at{};
    /// When the list of outbox tables was last queried and did not yet include this table.
    MonoTime absent_at{};
    bool survey_due = false;
    std::optional<Failure> failure = {};
    std::vector<std::string> warned_of = {};  ///< The warnings of the last inspection.
    /// An index has gone missing while the table was polled. Its rows still flow.
    std::optional<Error> lost_index = {};
  };

  TableRotation(const TableRule& rule, std::chrono::milliseconds interval, NoteSink note,
                std::uint64_t seed);

  bool several() const { return several_; }
  const std::map<QualifiedName, Table>& all() const { return tables_; }
  const Table* find(const QualifiedName& name) const;

  /// Returns which statement to send now. Step::inspect and Step::poll are for the current() table.
  Step next(Now now);
  /// Makes a table whose columns are not yet inspected current(). Returns false if there is none.
  bool turn_to_new();
  /// Returns the time by which next() will have a statement to send.
  MonoTime due_at() const;
  /// Returns the table whose turn it is. The reference is valid until the next on_listed().
  Table& current() { return *current_; }
  const Table& current() const { return *current_; }
  const std::vector<QualifiedName>& surveyed() const { return surveyed_; }

  /// Schedules a poll of the table whose OID is the NOTIFY payload, or of all tables for any other
  /// payload. With `only_oids`, a number that is no known table's OID is ignored.
  void on_notification(const std::string& payload, bool only_oids = true);
  /// Records that the backlog count has found pending rows in this table.
  void note_rows_left(const QualifiedName& name);
  /// Records the send time of a query that lists the tables or checks the idle ones.
  void on_sent(Now now) { sent_ = now; }
  void on_listed(const std::vector<ListedTable>& listed, Now now);
  void on_surveyed(const PollingSurvey& survey, Now now);
  /// After a combined check of idle tables has failed, polls each separately to find the faulty
  /// one.
  void on_survey_failed();

  // This call and those below report on the table whose turn it is, current().
  void on_inspected(PollingSql sql, Relation relation, const std::vector<Error>& warnings, Now now);
  void on_looked(const PollingLook& look, Now now);
  /// Schedules a new inspection of the current table, whose columns or indexes have changed.
  void inspect_again();
  /// Clears the current table's failure, if it has one.
  void on_success();
  /// Retries the table later, and reports a problem once it has failed for `grace`.
  void set_aside(Error error, Now now, std::chrono::milliseconds grace = kGrace);
  /// Reports the current table as failing, and retries it only when its definition or grants
  /// change.
  void give_up(Error error, Now now);

  const std::vector<Error>& problems() const { return problems_; }
  /// The number of permanently rejected rows, or nullopt before the first count.
  std::optional<std::uint64_t> dead_rows() const { return dead_rows_; }
  // These summarise the tables that have no reported failure. checked_at() is the oldest of their
  // last checks for rows, empty_at() is the oldest time at which one was last seen drained, and
  // caught_up() is true if all are drained.
  MonoTime checked_at() const;
  MonoTime empty_at() const;
  bool caught_up() const;
  /// Whether a refused row waits in any table, for its retry or for an operator.
  bool has_refused() const;

 private:
  struct NoteBudget {
    MonoTime renewed_at{};
    int left = kNotesMax;
  };

  Table& add(const QualifiedName& name);
  MonoTime sweep_at() const;
  void fail_table(Table& table, Error error, Now now, std::chrono::milliseconds grace);
  void take_warnings(Table& table, const std::vector<Error>& warnings, Now now);
  void collect_problems();
  void count_dead_rows();
  void warn(const Table& table, const Error& what, NoteBudget& budget, Now now);
  void inform(const Table& table, std::string message) const;

  const bool several_;
  const std::chrono::milliseconds interval_;
  const NoteSink note_;
  const std::uint64_t seed_;
  std::map<QualifiedName, Table> tables_;
  std::unordered_map<std::string, Table*> by_oid_;
  Table* current_ = nullptr;
  QualifiedName last_turn_;
  std::vector<QualifiedName> surveyed_;
  Now sent_{};
  MonoTime listed_at_{};  ///< When the query that lists the outbox tables was last sent.
  MonoTime list_at_{};
  MonoTime swept_at_{};
  /// True if all tables must be checked for rows, as after a NOTIFY that names no table.
  bool sweep_wanted_ = false;
  std::vector<Error> problems_;
  std::optional<std::uint64_t> dead_rows_;
  NoteBudget problem_notes_;
  NoteBudget advice_notes_;
};

}  // namespace outrider
