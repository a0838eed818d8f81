// Finds tables that a pattern in outbox.tables misses only by the case of a letter.
//
// Such a table is probably meant to be an outbox, and nothing else would tell that its rows are
// skipped. The query reads catalogs only, and waits for no lock on a table. Whoever has a
// connection sends it and hands the answer back. Thread: loop. Errors: a failed query is repeated.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "core/route/table_rule.h"
#include "postgres/catalog/other_pipelines.h"
#include "postgres/client/connection.h"
#include "postgres/client/notes.h"

namespace outrider {

/// Requires a pattern. The query reads no table while the catalog's `version` is still `seen`.
std::string near_matches_sql(const TableRule& rule, const std::string& seen = {});
/// Returns a problem with its remedy for each table that no pipeline reads.
std::vector<Error> take_near_matches(const QueryResult& rows, const TableRule& rule,
                                     const OtherPipelines& others);

class NearMatchWatch {
 public:
  NearMatchWatch(TableRule rule, const SourceConfig& source, NoteSink note);

  void set_other_pipelines(OtherPipelines others);
  bool due(MonoTime now) const { return rule_.has_patterns() && now >= next_; }
  std::string ask(Now now);
  /// Logs each table when it first appears.
  void take(const Answer& answer, Now now);
  /// Returns `others`, followed by the problems of these tables.
  std::vector<Error> added_to(std::vector<Error> others) const;

 private:
  TableRule rule_;
  OtherPipelines others_;
  std::chrono::milliseconds interval_;
  NoteSink note_;
  MonoTime asked_at_{};
  MonoTime next_{};
  std::string version_;
  std::vector<Error> problems_;
};

}  // namespace outrider
