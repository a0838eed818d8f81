// PollingSql: the statements of the polling source, and what their rows say.
//
// Pure. Keys are divided into kLanes lanes by a hash that the server computes; a transaction holds
// the advisory locks of the lanes it works on, so no other relay takes later rows of their keys.
// Everything is scoped to the transaction, as behind a pooler it has to be. The number of lanes is
// fixed: two relays that disagreed about it would pass each other. See
// docs/internals/design/sources.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "config/config.h"
#include "core/ports/dead_letter_store.h"
#include "postgres/client/query_result.h"
#include "postgres/polling/batch_limit.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

inline constexpr std::uint32_t kLanes = 32;
/// Behind a backlog a transaction takes no more than these, so that several relays share the work.
inline constexpr std::uint32_t kLanesOfOne = 8;

/// Runs once a statement. The side table is usually empty, and then no row is looked up in it.
inline constexpr char kHasNotesSql[] = "EXISTS (SELECT FROM outrider.polling_refusals)";
/// A large batch is read and marked in parts, so that the server and the sink work at the same
/// time.
inline constexpr std::size_t kPartRows = 1'000;
std::string next_part_sql();

/// The rows of a batch whose outcome is known, by the OID of the table or partition that has them.
struct PolledOutcomes {
  struct Refusal {
    std::string relation;
    std::string tid;
    std::int64_t attempts = 0;  ///< With this one.
    std::chrono::milliseconds retry_after{};
    std::string why;
  };
  std::string root;  ///< The OID of the outbox table.
  std::string name;  ///< The name that it has now, quoted; empty: the one that it was polled by.
  std::map<std::string, std::vector<std::string>> published;
  std::vector<Refusal> refused;
};

class PollingSql {
 public:
  PollingSql(const PolledTable& table, const SourceConfig& source, std::int64_t max_attempts);

  /// One cheap statement of an idle relay: is there anything to do? See take_look().
  std::string look() const;
  /// Gives `waiting`: the rows that are neither processed nor dead, but no more than `cap`.
  std::string count_waiting(std::uint64_t cap) const;

  struct Turn {
    std::uint32_t first_lane = 0;
    std::uint32_t lanes_max = kLanes;
    bool heeds_slot = true;  ///< False if the slot is known to be another table's.
    std::int64_t rows_max = BatchLimit::kUsualRows;
    bool sweeps = false;  ///< Takes every lane that is free, whether or not it has rows.
    bool counts_rows = false;  ///< Makes a sweep report PollingGate::seen too.
    bool in_parts = false;  ///< Only kPartRows come at first; next_part_sql() gives more.
    bool many_due = false;  ///< See PollingLook. It changes the plan, but not the rows.
  };
  /// Within a transaction: take lanes, then lock and read the oldest rows of theirs. `held_up`:
  /// values of kPolledQueue whose rows are left out.
  std::string take(const Turn& turn, const std::vector<std::string>& held_up = {}) const;

  /// The queries of look() and take(), one by one, for EXPLAIN under plan_settings().
  std::vector<std::string> reading_statements() const;

  /// Within a transaction, before take(): gets the table lock and checks the privilege that the
  /// marks need, so that no rows are published whose marks would then wait or fail.
  std::string reserve_marks() const;

  /// The statements that mark published rows and note refusals, each ending in "; ". The last
  /// attempt that is allowed makes a row dead: its retry_after is infinity. See marks_progress().
  std::string marks(const PolledOutcomes& outcomes) const;

  /// Ends the sessions that have held a batch of this table for `limit` and cannot send it, because
  /// their relay does not read.
  std::string end_frozen_sessions(std::chrono::milliseconds limit) const;

  /// Each transaction begins with it: the order of an index counts, whatever the statistics of a
  /// table say that was empty a moment ago.
  static std::string plan_settings();

  // For commands (polling_letters.h). A refused row goes by its `order_by` where that is a
  // whole number, else by one that is made from the event's id; see also number_apart().
  std::string refused(const DeadLetterFilter& filter, std::int64_t after,
                      std::uint32_t count) const;
  /// Both give `count`.
  std::string retry(const DeadLetterFilter& filter) const;
  std::string discard(const DeadLetterFilter& filter) const;

  /// An index finds the refused rows by their key (PollingFacts::has_refused).
  void use_index_of_refused() { refused_by_key_ = table_.book.notes_refusals(); }

  /// The database's encoding may lack a character of an error's text (PollingFacts::is_utf8).
  void use_ascii() { only_ascii_ = true; }

  /// PollingFacts::may_identify: rows then keep their kPolledServer over a restart of the server.
  void use_system_identifier() {
    server_ = "(SELECT system_identifier FROM pg_catalog.pg_control_system())";
  }

  /// PollingFacts::keeps_discards: a discard is recorded, since its mark is that of a delivery.
  void keep_discards() { keeps_discards_ = true; }

  /// The pipeline has other tables, whose refused rows need other numbers than those of this one.
  void number_apart() { numbers_apart_ = true; }

  const PolledTable& table() const { return table_; }

 private:
  std::string publish(const std::string& target, const PolledOutcomes& outcomes) const;
  std::string refuse(const std::string& target, const PolledOutcomes::Refusal& refusal) const;
  /// A WITH clause in which `step` marks or deletes the rows `o` of `target` that meet the
  /// condition `rows`. Their notes in the side table go with them. `step` returns `returning`.
  std::string finish_rows(std::string_view step, const std::string& target, const std::string& rows,
                          std::string_view returning = "1") const;
  /// The row's event id, as the side table has it.
  std::string id_of(const std::string& row) const;
  /// Not refused, or its pause is over; that of a dead row never is.
  std::string due(const std::string& row) const;
  std::string order() const;
  std::string was_refused() const;
  /// " FROM … name WHERE …": the rows that were refused and wait, with attempts, retry_after and
  /// last_error wherever those are noted.
  std::string refused_rows(const std::string& name) const;
  /// Of the row `o`: its refusal in the side table, as " FROM … x WHERE …".
  std::string refusal_aside() const;
  /// A column of `row`, or a member inside it, as text; '' where SQL cannot read it.
  std::string text_of(const std::string& row, const std::optional<std::size_t>& column,
                      const std::vector<std::string>& members) const;
  std::string key_of(const std::string& row) const;
  std::string number() const;
  std::string meant(const DeadLetterFilter& filter) const;
  std::string open(bool with_key) const;
  std::string key_is_free() const;
  std::string lane() const;
  std::string queue() const;
  std::string gate(const Turn& turn, const std::string& wanted) const;
  std::string choose_rows(const Turn& turn, const std::string& wanted) const;
  std::string look_query() const;
  std::string read_batch(const Turn& turn, const std::string& wanted) const;
  std::string row_lock() const;
  std::string still_waits() const;

  PolledTable table_;
  PollingConfig polling_;
  bool refused_by_key_ = false;
  bool numbers_apart_ = false;
  bool only_ascii_ = false;
  bool keeps_discards_ = false;
  std::string slot_;
  std::int64_t attempts_max_;
  std::string name_;  ///< Of the table, quoted.
  std::string from_;  ///< " FROM …", without an alias.
  std::string key_;   ///< What the row `o` keeps its order by, as text; empty for nothing.
  std::string id_;    ///< The column of the event's id, quoted.
  std::string lock_class_;
  std::string server_ = "pg_catalog.pg_postmaster_start_time()";  ///< Tells it from others.
};

/// Waits until no batch is under way, and keeps others from beginning until the transaction ends.
std::string pause_polling_sql(const QualifiedName& table);

/// Gives `name`: what the table with this OID is called now.
std::string locate_table_sql(const std::string& oid);

/// How far a message that began with PollingSql::marks() had come when it failed.
enum class MarksProgress : std::uint8_t {
  committed,
  failed,
  renamed,  ///< They failed because the name no longer leads to the table that was read.
};
/// `rows`: the last that the server gave before the error.
MarksProgress marks_progress(const QueryResult& rows);

struct PollingLook {
  bool work = false;
  bool by_log = false;                                  ///< The slot exists: the log is relayed.
  std::uint64_t dead = 0;                               ///< Refused max_attempts times.
  std::optional<std::chrono::milliseconds> next_retry;  ///< From now.
  bool many_due =
      false;  ///< Too many rows have reached their due time to sort them for each batch.
};
PollingLook take_look(const QueryResult& rows);

/// One statement that tells which of the tables have rows that are not processed.
std::string survey_sql(const std::vector<const PolledTable*>& tables, const std::string& slot);
struct PollingSurvey {
  std::vector<bool> pending;  ///< For each table.
  bool by_log = false;
};
PollingSurvey take_survey(const QueryResult& rows);

/// Why there are rows, or none.
struct PollingGate {
  bool paused = false;       ///< Somebody changes over to the log right now.
  bool by_log = false;       ///< The slot exists.
  bool changed = false;      ///< Its columns or indexes have changed since it was examined.
  std::uint64_t missed = 0;  ///< Lanes with work that other relays hold.
  std::uint64_t seen = 0;    ///< At least so many rows wait.
};
PollingGate take_gate(const std::string& state);

// The columns of take(), behind those of the table: c0, c1, … Only the first row has these four.
inline constexpr char kPolledState[] = "state";
inline constexpr char kPolledRoot[] = "root";
inline constexpr char kPolledRootOid[] = "root_oid";
inline constexpr char kPolledServer[] = "server";

/// The stored bytes of the rows before this one. NULL: no row at all.
inline constexpr char kPolledFound[] = "found";
inline constexpr char kPolledRelation[] = "relation";  ///< NULL: the root.
inline constexpr char kPolledRelationOid[] = "relation_oid";  ///< NULL: the root.
inline constexpr char kPolledTid[] = "tid";
/// With the server, the relation and the tid it names one version of one row. NULL: somebody else
/// holds the row.
inline constexpr char kPolledVersion[] = "version";
/// A number that rows of one key share; a row without a key has its own.
inline constexpr char kPolledQueue[] = "queue";
inline constexpr char kPolledAttempts[] = "attempts_so_far";
inline constexpr char kPolledSince[] = "since";  ///< Microseconds since 1970.
/// Whether the row was written to be sent later. Only a table with a due time has it.
inline constexpr char kPolledScheduled[] = "scheduled";

}  // namespace outrider
