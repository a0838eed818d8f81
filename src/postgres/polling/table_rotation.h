// TableRotation schedules the tables that a pipeline polls.
//
// Tables take turns, one statement or batch each. A table with unprocessed rows follows its own
// PollSchedule; idle ones are surveyed, that is, checked together in one statement. A failing table
// is inspected again later, and is reported as a problem if it keeps failing and still matches. A
// single listed table always has the turn, and is never surveyed or set aside. No I/O:
// PollingSource sends what next() asks for and reports the result. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "outrider/model/change.h"
#include "postgres/client/notes.h"
#include "postgres/polling/poll_schedule.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/polling/table_listing.h"

namespace outrider {

class TableRotation {
 public:
  static constexpr std::chrono::milliseconds kListEvery{2'000};
  /// A survey locks its tables and their indexes, and the server's lock table is shared by all.
  static constexpr std::size_t kSurveyedMax = 32;
  /// The minimum time between surveys of all tables is this times the table count, to bound the
  /// cost.
  static constexpr std::chrono::milliseconds kSweepPerTable{2};
  /// A migration may create a table and grant it in separate transactions.
  static constexpr std::chrono::milliseconds kGrace{1'000};
  static constexpr std::chrono::milliseconds kRetryFirst{250};
  static constexpr std::chrono::milliseconds kRetryMax{30'000};
  /// The limit of per-table warnings in a minute, counted separately for problems and advice.
  static constexpr int kNotesMax = 20;

  enum class Step : std::uint8_t { none, list, inspect, survey, poll };

  struct Table {
    enum class Stage : std::uint8_t { unchecked, quiet, busy };
    struct Failure {
      Error error;
      MonoTime since{};
      std::chrono::milliseconds pause = kRetryFirst;
      bool lasts = false;     ///< The failure has outlasted its grace period.
      bool reported = false;  ///< A later listing still found the table, so it is a problem.
    };

    bool has_problem() const { return failure && failure->reported; }

    QualifiedName name;
    PollSchedule schedule;
    std::optional<PollingSql> sql = {};  ///< Built by the last successful inspection.
    Relation relation = {};
    Stage stage = Stage::unchecked;
    std::string version = {};
    MonoTime inspect_at{};  ///< When an unchecked table is due; zero if it is new or has changed.
    MonoTime absent_at{};   ///< The time of the last listing without this table.
    bool survey_due = false;
    std::optional<Failure> failure = {};
  };

  TableRotation(const TableRule& rule, std::chrono::milliseconds interval, NoteSink note,
                std::uint64_t seed);

  bool several() const { return several_; }
  const std::map<QualifiedName, Table>& all() const { return tables_; }
  const Table* find(const QualifiedName& name) const;

  /// Returns the statement to send now. `inspect` and `poll` apply to current().
  Step next(Now now);
  /// Gives the turn to a table that was not inspected yet; false if there is none.
  bool turn_to_new();
  /// The latest time at which next() has a step.
  MonoTime due_at() const;
  /// Valid until the next listing.
  Table& current() { return *current_; }
  const Table& current() const { return *current_; }
  const std::vector<QualifiedName>& surveyed() const { return surveyed_; }

  /// An OID as payload wakes that table, and any other payload wakes all. With `only_oids`, an
  /// unknown number is ignored.
  void on_notification(const std::string& payload, bool only_oids = true);
  /// A count has found rows in the table.
  void note_rows_left(const QualifiedName& name);
  /// Records when a listing or survey was sent.
  void on_sent(Now now) { sent_ = now; }
  void on_listed(const std::vector<ListedTable>& listed, Now now);
  void on_surveyed(const PollingSurvey& survey, Now now);
  /// Checks each surveyed table separately, to find the one that fails.
  void on_survey_failed();

  // The following calls apply to current().
  void on_inspected(PollingSql sql, Relation relation, const std::vector<Error>& warnings, Now now);
  void on_looked(const PollingLook& look, Now now);
  /// Called when the table's columns have changed.
  void inspect_again();
  /// Clears the table's failure.
  void on_success();
  /// Retries the table later, and reports a problem once it has failed for `grace`.
  void set_aside(Error error, Now now, std::chrono::milliseconds grace = kGrace);
  /// Reports a problem, and retries the table only when its version changes.
  void give_up(Error error, Now now);

  const std::vector<Error>& problems() const { return problems_; }
  /// The number of permanently rejected rows, or nullopt before the first count.
  std::optional<std::uint64_t> dead_rows() const { return dead_rows_; }
  // These combine the PollSchedule values of all tables that have no problem.
  MonoTime checked_at() const;
  MonoTime empty_at() const;
  bool caught_up() const;

 private:
  struct NoteBudget {
    MonoTime renewed_at{};
    int left = kNotesMax;
  };

  Table& add(const QualifiedName& name);
  MonoTime sweep_at() const;
  void fail_table(Table& table, Error error, Now now, std::chrono::milliseconds grace);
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
  MonoTime listed_at_{};  ///< When the last listing was sent.
  MonoTime list_at_{};
  MonoTime swept_at_{};
  bool sweep_wanted_ = false;  ///< A notification named no table.
  std::vector<Error> problems_;
  std::optional<std::uint64_t> dead_rows_;
  NoteBudget problem_notes_;
  NoteBudget advice_notes_;
};

}  // namespace outrider
