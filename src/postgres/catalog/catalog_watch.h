// CatalogWatch: notices when rows of an outbox table pass the stream by.
//
// PostgreSQL decodes each row with the catalogue of its moment: what was written while the table
// was out of the publication, or had another name, never arrives, and the slot's position passes
// it. So the catalogue is looked at when the stream begins and every few seconds, and each look is
// compared with the last good one. Where the event trigger has recorded all DDL in between, its log
// decides instead, and a probe replaces the look while the log does not grow. A change that is
// over raises doubts, which become gaps. Pure: StreamWatch asks the statement and hands in
// the rows. Thread: loop. Limits: docs/internals/design/catalog.md.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "postgres/catalog/catalog_report.h"

namespace outrider {

class CatalogWatch {
 public:
  /// The rule of `outbox` must be valid.
  CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox);

  struct Stream {
    Plugin plugin = Plugin::pgoutput;
    int version_num = 0;
    Lsn from;
    bool new_slot = false;  ///< Nothing before it is owed.
    std::set<std::string> used_columns = {};  ///< Empty: not known, so any column may matter.
    std::string slot_kind = {};
    bool asks_for_marks = false;  ///< As in CatalogQuestion.
  };
  void begin(const Stream& stream);

  /// From an earlier process: what seen() was, or nothing. `unused`: no relay has read the slot
  /// yet. Before the first look of each stream: what another relay has seen meanwhile replaces what
  /// this one saw.
  struct Known {
    Lsn flushed = {};    ///< What is known to be published: an old slot began to read before it.
    bool is_stored = true;  ///< False if there is no checkpoint at all.
  };
  void remember(std::string_view seen, bool unused, const Known& known);
  /// Another relay has held the slot, and has dealt with the changes of its time.
  void end_tenure();
  /// No checkpoint is ever stored, so its absence does not mean that the slot is young.
  void expect_no_checkpoints() { keeps_checkpoints_ = false; }
  const CatalogState& state() const { return state_; }
  GapBook& gaps() { return gaps_; }
  const GapBook& gaps() const { return gaps_; }
  /// state() and gaps() in one text, so that a change is never stored without its gap.
  std::string_view seen() const;
  /// Sets CatalogState::owner in seen().
  void note_owner(std::string text);

  /// False: events come as messages only, which no change of the catalogue can hide.
  bool has_tables() const { return !rule_.empty(); }

  std::string statement(std::string_view after_commit = {}) const {
    return catalog_statement(question(), after_commit);
  }
  CatalogReport take(const QueryResult& rows);
  /// For the log. Their gaps are open already.
  std::vector<TableDoubt> take_doubts() { return std::exchange(doubts_, {}); }
  /// The slot is confirmed up to `lsn`.
  void passed(Lsn lsn);
  /// The statement failed. True: repeat it now, without the event trigger's log.
  bool failed();
  const std::string& probe() const { return probe_; }
  /// Whether the periodic check may be a probe.
  bool probe_suffices() const;
  /// Takes a periodic probe that found no change.
  void unchanged(const CatalogFacts& probed);

  /// The last good look, and why the rows of some of its matches do not arrive.
  const std::optional<CatalogFacts>& facts() const { return good_; }
  const Findings& unrelayed() const { return unrelayed_; }
  /// Where the catalogue was last seen good.
  std::optional<Lsn> last_good() const { return good_ ? std::optional(floor_.lsn) : std::nullopt; }

 private:
  struct Floor {
    Lsn lsn;
    std::uint32_t xid = 0;  ///< Rows of older transactions have all been written.
    std::int64_t time_ms = 0;
  };

  CatalogQuestion question() const;
  bool rule_changed() const;
  bool is_recorded(const CatalogFacts& seen) const;
  Floor floor_of(const CatalogFacts& seen) const;
  bool matters(const RecordedGap& gap) const;
  Findings infer(const CatalogFacts& seen) const;
  Findings find_recorded(const CatalogFacts& seen, Floor& floor) const;
  Findings look(const CatalogFacts& seen, Floor& floor) const;
  bool has_lost_table(const CatalogTable& table, const CatalogFacts& seen) const;
  bool may_have_been_emptied(const CatalogTable& table, const CatalogFacts& seen) const;
  TableDoubt doubt_of(const CatalogFinding& finding, const CatalogTable& table,
                      const CatalogFacts& seen, const Floor& floor) const;
  std::vector<TableDoubt> doubts_of(const Findings& findings, const CatalogFacts& seen,
                                    const Floor& floor) const;
  bool needs_more_facts(const std::vector<TableDoubt>& doubts);
  void trace_members(CatalogFacts& seen);
  void encode() const;
  void settle(CatalogFacts seen);
  void store(CatalogCheckpoint checkpoint);

  std::string slot_;
  TableRule rule_;
  std::string rule_trace_;
  CatalogRules rules_;
  Stream stream_;
  std::optional<CatalogFacts> good_;
  Findings unrelayed_;
  CatalogState state_;  ///< Of good_; until there is one, from the process before.
  GapBook gaps_;
  std::string owner_;
  mutable std::string seen_;
  mutable std::uint64_t encoded_revision_ = 0;  ///< Of the gaps in seen_.
  bool unused_ = false;  ///< As told to remember().
  Lsn flushed_;          ///< Likewise.
  bool keeps_checkpoints_ = true;
  TriggerLog log_ = TriggerLog::none;
  bool log_failed_ = false;
  bool log_may_be_stale_ = false;
  int checks_since_checkpoint_ = 0;
  int probes_since_look_ = 0;
  std::string probe_;
  std::vector<TableDoubt> doubts_;
  Lsn members_unseen_until_;  ///< While valid, the state has a trace of kind `members_unseen`.
  std::vector<std::string> suspects_;  ///< The next look asks for more facts of these tables.
  int repeats_for_suspects_ = 0;
  bool is_stored_ = true;          ///< As told to remember().
  bool stream_has_looked_ = false;  ///< So the server has not crashed since the last good look.
  Floor unconfirmed_;  ///< An earlier floor_, which the slot has yet to pass.
  std::int64_t confirmed_ms_ = 0;
  Floor floor_;  ///< Where the catalogue was last seen good and nobody was changing it.
};

}  // namespace outrider
