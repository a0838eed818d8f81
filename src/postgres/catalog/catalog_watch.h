// CatalogWatch: notices when rows of an outbox table pass the stream by.
//
// PostgreSQL decodes each row with the catalogue of its moment: what was written while the table
// was out of the publication, or had another name, never arrives, and the slot's position passes
// it. So the catalogue is looked at when the stream begins, every few seconds and when a row comes
// from a table or layout not met before; each look is compared with the last good one. Where the
// event trigger has recorded all DDL in between, its log decides instead. Pure: StreamWatch asks
// the statement and hands in the rows. Thread: loop. Limits: what it can and cannot see is in
// docs/adr/0017-catalogue-watch.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "outrider/base/lsn.h"
#include "outrider/config/config.h"
#include "outrider/model/change.h"
#include "postgres/catalog/catalog_compare.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/client/query_result.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

/// What one look has to say. `repeat`: it found the event trigger, whose log has to be read first.
struct CatalogReport {
  enum class Kind : std::uint8_t { nothing, repeat, changed, doubt, gap, drift };
  Kind kind = Kind::nothing;
  std::string what;  ///< What was found.
  std::string rows;  ///< Which rows may be missing, with the bounds.
  std::string hint;  ///< How to put it back and how to send the rows again.
};

/// Since when the slot has brought every row of the outbox tables: what their clean-up rests on.
struct Coverage {
  Lsn since;  ///< Invalid: not known yet.
  /// No row with a later created_at was there at that time; empty until the clean-up has looked.
  std::string rows_after;
  /// It began anew because rows may have been passed by; else nothing is known against older ones.
  bool gap = true;
};
/// What CatalogWatch::seen() holds of it.
Coverage coverage_of(std::string_view seen);
/// The two differ at most in where the catalog was looked at.
bool is_renewal(std::string_view before, std::string_view seen);

class CatalogWatch {
 public:
  /// Layouts remembered before they are all forgotten and met anew.
  static constexpr std::size_t kLayoutsMax = 10'000;

  CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox,
               SinkKind sink = SinkKind::kafka);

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
  /// The catalogue as it was last seen good, in a few letters, with the coverage; what cannot come
  /// back is in it.
  std::string_view seen() const { return seen_; }

  void note_rows_after(std::string created_at);
  const Coverage& coverage() const { return coverage_; }

  /// False: events come as messages only, which no change of the catalogue can hide.
  bool has_tables() const { return !tables_.empty(); }

  std::string statement() const;
  CatalogReport take(const QueryResult& rows);
  /// The statement failed. True: repeat it now, without the event trigger's log.
  bool failed();
  /// For CatalogGate.
  const std::string& probe() const { return probe_; }
  /// The last good look.
  const std::optional<CatalogFacts>& facts() const { return good_; }

  /// Does this row's table call for a look before the row is passed on? Says so once for each
  /// layout of another table, and for each but the first of an outbox table.
  bool needs_look(const Relation& relation);

  /// Where the catalogue was last seen good.
  std::optional<Lsn> last_good() const;

 private:
  struct Floor {
    Lsn lsn;
    std::uint32_t xid = 0;  ///< Rows of older transactions have all been written.
  };

  enum class Log : std::uint8_t { absent, read, failed };

  bool is_recorded(const CatalogFacts& seen) const;
  Floor floor_of(const CatalogFacts& seen) const;
  bool matters(const RecordedGap& gap) const;
  std::vector<CatalogFinding> infer(const CatalogFacts& seen) const;
  CatalogReport look(const CatalogFacts& seen) const;
  void update_coverage(const CatalogFacts& seen, CatalogReport::Kind kind);
  CatalogReport report(const std::vector<CatalogFinding>& findings, const CatalogFacts& seen,
                       const Floor& floor) const;
  std::string republish(const std::vector<CatalogFinding>& findings, const CatalogFacts& seen,
                        const Floor& floor) const;
  void settle(CatalogFacts seen);
  void cover_from(Lsn since, bool gap);
  void sign();

  std::string slot_;
  bool verifiable_;  ///< `outrider verify` can read the sink.
  std::vector<QualifiedName> tables_;
  CatalogRules rules_;
  Stream stream_;
  std::optional<CatalogFacts> good_;
  std::string identity_;  ///< Of good_; until there is one, from the process before.
  std::optional<CatalogCheckpoint> checkpoint_;  ///< Likewise.
  Coverage coverage_;
  std::string seen_;     ///< All three.
  bool unused_ = false;  ///< As told to remember().
  bool keeps_checkpoints_ = true;
  Log log_ = Log::absent;
  bool log_may_be_stale_ = false;
  int looks_since_checkpoint_ = 0;
  std::string probe_;
  Floor floor_;  ///< Where the catalogue was last seen good and nobody was changing it.

  std::uint64_t last_layout_ = 0;
  std::unordered_set<std::uint64_t> layouts_;
  std::set<QualifiedName> met_;  ///< Outbox tables whose rows this stream has brought.
};

}  // namespace outrider
