// CatalogWatch: notices when rows of an outbox table pass the stream by.
//
// PostgreSQL decodes each row with the catalogue of its moment: what was written while the table
// was out of the publication, or had another name, never arrives, and the slot's position passes
// it. So the catalogue is looked at when the stream begins and every few seconds, and each look is
// compared with the last good one. Where the event trigger has recorded all DDL in between, its log
// decides instead, and a probe replaces the look while the log does not grow. Pure: StreamWatch
// asks the statement and hands in the rows. Thread: loop. Limits: docs/adr/0017-catalogue-watch.md.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// What one look has to say. `repeat`: it found the event trigger, whose log has to be read first.
struct CatalogReport {
  enum class Kind : std::uint8_t { nothing, repeat, changed, doubt, gap, drift };
  Kind kind = Kind::nothing;
  std::string what;  ///< What was found.
  std::string rows;  ///< Which rows may be missing, with the bounds.
  std::string hint;  ///< How to put it back and how to send the rows again.
};

class CatalogWatch {
 public:
  /// The rule of `outbox` must be valid.
  CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox, SinkKind sink);

  struct Stream {
    Plugin plugin = Plugin::pgoutput;
    int version_num = 0;
    Lsn from;
    bool new_slot = false;  ///< Nothing before it is owed.
    Lsn confirmed = {};     ///< By the slot, when the stream began.
    Lsn restart = {};       ///< The slot's restart_lsn then, if nobody has read from it yet.
    std::set<std::string> used_columns = {};  ///< Empty: not known, so any column may matter.
  };
  void begin(const Stream& stream);

  /// From an earlier process: what seen() was, or nothing. `unused`: no relay has read the slot
  /// yet. A slot beyond what is `known` is another one. Before the first look of each stream: what
  /// another relay has seen meanwhile replaces what this one saw.
  struct Known {
    Lsn confirmed = {};  ///< Up to where we or that process may have confirmed.
    Lsn flushed = {};    ///< What is known to be published: an old slot began to read before it.
  };
  void remember(std::string_view seen, bool unused, const Known& known);
  /// No checkpoint is ever stored, so its absence does not mean that the slot is young.
  void expect_no_checkpoints() { keeps_checkpoints_ = false; }
  const CatalogState& state() const { return state_; }
  /// state(), encoded.
  std::string_view seen() const { return seen_; }
  void note_rows_after(std::string times, std::string columns = {});

  /// False: events come as messages only, which no change of the catalogue can hide.
  bool has_tables() const { return !rule_.empty(); }

  std::string statement() const { return catalog_statement(question()); }
  CatalogReport take(const QueryResult& rows);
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
  };

  CatalogQuestion question() const;
  bool rule_changed() const;
  bool is_recorded(const CatalogFacts& seen) const;
  Floor floor_of(const CatalogFacts& seen) const;
  bool matters(const RecordedGap& gap) const;
  Findings infer(const CatalogFacts& seen) const;
  CatalogReport look(const CatalogFacts& seen) const;
  CatalogReport report(Findings findings, const CatalogFacts& seen, const Floor& floor) const;
  void settle(CatalogFacts seen);
  void store(CatalogCheckpoint checkpoint);

  std::string slot_;
  bool verifiable_;  ///< `outrider verify` can read the sink.
  bool snapshots_;   ///< A slot that the relay makes comes with a snapshot.
  TableRule rule_;
  std::string rule_trace_;
  CatalogRules rules_;
  Stream stream_;
  std::optional<CatalogFacts> good_;
  Findings unrelayed_;
  CatalogState state_;  ///< Of good_; until there is one, from the process before.
  std::string seen_;
  std::string remembered_;  ///< The stored state that remember() was last given.
  bool unused_ = false;  ///< As told to remember().
  Lsn flushed_;          ///< Likewise.
  bool keeps_checkpoints_ = true;
  TriggerLog log_ = TriggerLog::none;
  bool log_failed_ = false;
  bool log_may_be_stale_ = false;
  int checks_since_checkpoint_ = 0;
  int probes_since_look_ = 0;
  std::string probe_;
  Floor floor_;  ///< Where the catalogue was last seen good and nobody was changing it.
};

}  // namespace outrider
