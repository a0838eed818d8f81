// Finds out whether the due times of a column without a zone are read in the zone of their writers.
//
// It weighs a sample of the rows, the column's default and the zone of the writers' sessions. The
// relay, `init` and doctor share the statement and its judge, and only warn. Thread: loop. Errors:
// a failed check finds nothing. Rules: docs/guides/scheduled-events.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "postgres/client/connection.h"
#include "postgres/polling/due_time.h"

namespace outrider {

struct DueZoneDoubt {
  std::string reason;  ///< A clause about the column.
  std::string zone;    ///< The zone that suits the evidence; empty if none is known to.
};

class DueZoneTrial {
 public:
  /// `due` lacks a zone. `written` is the time of a row's insertion, or null.
  DueZoneTrial(QualifiedName table, DueTime due, const ColumnTraits* written);

  std::string statement() const;
  std::optional<DueZoneDoubt> doubt(const QueryResult& rows) const;
  std::optional<Error> warning(const QueryResult& rows, const PipelineConfig& pipeline) const;

 private:
  std::string sample_sql() const;

  QualifiedName table_;
  DueTime due_;
  std::optional<ColumnTraits> written_;
};

/// Repeats the trial while the relay runs, because the table may have been empty at its start.
class DueZoneWatch {
 public:
  static constexpr std::chrono::minutes kInterval{1};
  /// The tables of a pattern are alike, so a few speak for all.
  static constexpr std::size_t kTablesMax = 8;

  /// `trial`: nothing if the table has no due time that lacks a zone.
  void on_inspected(const QualifiedName& table, std::optional<DueZoneTrial> trial);
  std::optional<MonoTime> deadline() const;
  bool due(MonoTime now) const { return deadline().value_or(MonoTime::max()) <= now; }
  /// Requires due().
  std::string ask(MonoTime now);
  /// Returns a warning unless the table's last trial gave the same one.
  std::optional<Error> take(const Answer& answer, const PipelineConfig& pipeline);

 private:
  struct Watched {
    DueZoneTrial trial;
    MonoTime next = {};
    std::string warned_of = {};
  };

  std::map<QualifiedName, Watched> tables_;
  QualifiedName asked_;
};

}  // namespace outrider
