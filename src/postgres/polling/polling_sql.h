// PollingSql: the statements of the polling source, and what their rows say.
//
// Pure. Keys are divided into kLanes lanes by a hash that the server computes; a transaction holds
// the advisory locks of the lanes it works on, so no other relay takes later rows of their keys.
// Everything is scoped to the transaction, as behind a pooler it has to be. The number of lanes is
// fixed: two relays that disagreed about it would pass each other. See docs/adr/0025.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/config/config.h"
#include "outrider/ports/dead_letter_store.h"
#include "postgres/client/query_result.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

inline constexpr std::uint32_t kLanes = 32;
/// Behind a backlog a transaction takes no more than these, so that several relays share the work.
inline constexpr std::uint32_t kLanesOfOne = 8;

class PollingSql {
 public:
  PollingSql(const PolledTable& table, const SourceConfig& source, std::int64_t max_attempts);

  /// One cheap statement of an idle relay: is there anything to do? See take_look().
  std::string look() const;

  /// Within a transaction: take lanes, then lock and read the oldest rows of theirs. `turn`: where
  /// to begin among the lanes; `lanes_max`: how many to take; `held_up`: values of kPolledQueue
  /// whose rows are left out.
  std::string take(std::uint32_t turn, std::uint32_t lanes_max,
                   const std::vector<std::string>& held_up = {}) const;

  /// Rows of one table or partition that are published.
  std::string publish(const std::string& relation, const std::vector<std::string>& tids) const;
  /// One more attempt; the last one that is allowed makes the row dead: retry_after is infinity.
  std::string refuse(const std::string& relation, const std::string& tid,
                     std::chrono::milliseconds retry_after, const std::string& why) const;

  /// Each transaction begins with it: the order of an index counts, whatever the statistics of a
  /// table say that was empty a moment ago.
  static std::string plan_settings();

  // For commands (polling_letters.h). A refused row goes by its `order_by` where that is a
  // whole number, else by one that is made from the event's id.
  std::string refused(const DeadLetterFilter& filter, std::int64_t after,
                      std::uint32_t count) const;
  /// Both give `count`.
  std::string retry(const DeadLetterFilter& filter) const;
  std::string discard(const DeadLetterFilter& filter) const;

  /// An index finds the refused rows by their key (PollingFacts::has_refused).
  void use_index_of_refused() { refused_by_key_ = table_.notes_refusals; }

  /// PollingFacts::may_identify: rows then keep their kPolledVersion over a restart of the server.
  void use_system_identifier() {
    server_ = "(SELECT system_identifier FROM pg_catalog.pg_control_system())";
  }

  const PolledTable& table() const { return table_; }

 private:
  /// The table to name for rows of `relation`, and what to add to their condition.
  std::pair<std::string, std::string> reach(const std::string& relation) const;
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
  std::string gate(std::uint32_t turn, std::uint32_t lanes_max, const std::string& wanted) const;

  PolledTable table_;
  PollingConfig polling_;
  bool refused_by_key_ = false;
  std::string slot_;
  std::string attempts_max_;
  std::string from_;  ///< " FROM ONLY …", without an alias.
  std::string key_;   ///< What the row `o` keeps its order by, as text; empty for nothing.
  std::string id_;    ///< The column of the event's id, quoted.
  std::string order_;
  std::string lock_class_;
  std::string server_ = "pg_catalog.pg_postmaster_start_time()";  ///< Tells it from others.
};

/// Waits until no batch is under way, and keeps others from beginning until the transaction ends.
std::string pause_polling_sql(const QualifiedName& table);

struct PollingLook {
  bool work = false;
  bool by_log = false;                                  ///< The slot exists: the log is relayed.
  std::uint64_t dead = 0;                               ///< Refused max_attempts times.
  std::optional<std::chrono::milliseconds> next_retry;  ///< From now.
};
PollingLook take_look(const QueryResult& rows);

/// Why there are rows, or none.
struct PollingGate {
  bool paused = false;       ///< Somebody changes over to the log right now.
  bool by_log = false;       ///< The slot exists.
  std::uint64_t missed = 0;  ///< Lanes with work that other relays hold.
};
PollingGate take_gate(const std::string& state);

// The columns of take(), behind those of the table: c0, c1, …
inline constexpr char kPolledState[] = "state";
inline constexpr char kPolledFound[] = "found";    ///< NULL: no row at all.
inline constexpr char kPolledLocked[] = "locked";  ///< NULL: somebody else holds the row.
inline constexpr char kPolledRelation[] = "relation";
inline constexpr char kPolledTid[] = "tid";
/// With the relation and the tid it names one version of one row, on any server.
inline constexpr char kPolledVersion[] = "version";
/// A number that rows of one key share; a row without a key has its own.
inline constexpr char kPolledQueue[] = "queue";
inline constexpr char kPolledAttempts[] = "attempts_so_far";
inline constexpr char kPolledSince[] = "since";  ///< Microseconds since 1970.

}  // namespace outrider
