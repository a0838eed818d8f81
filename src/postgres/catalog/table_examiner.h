// TableExaminer settles doubts by looking at their tables, one at a time and on a connection of its
// own, so that neither a lock nor a large table holds up the stream.
//
// The connection is open only while there is a doubt. A table that cannot be looked at for about
// five minutes is unknown. Thread: loop. Limits: the rows of about one look are held at a time.
#pragma once

#include <chrono>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "postgres/catalog/table_look.h"
#include "postgres/client/sql_runner.h"

namespace outrider {

class TableExaminer {
 public:
  /// A session reports its counters at most ten seconds after it has become idle.
  static constexpr std::chrono::seconds kCountersSettle{11};
  static constexpr int kTriesMax = 64;

  TableExaminer(EventLoop& loop, ConnectionOptions options, const RecentRows& recent);

  void add(std::vector<TableDoubt> doubts);
  /// `passed`: the stream has delivered everything that was committed before it.
  std::vector<SettledDoubt> drive(Lsn passed, Now now);
  /// Settles every doubt without looking any further.
  std::vector<SettledDoubt> give_up(const std::string& why);
  /// Forgets the looks that are under way, since the next stream may come from another server.
  void interrupt();

  bool doubts(const std::string& oid) const;
  bool empty() const { return cases_.empty(); }
  std::optional<MonoTime> deadline() const;

 private:
  struct Case {
    TableDoubt doubt;
    MonoTime due = {};
    int tries = 0;
    std::optional<TableLook> look = {};  ///< It waits for the stream to pass it.
    std::optional<LookResult> earlier = {};
    std::optional<LookResult> result = {};
  };

  const Case* next_case() const;
  Result<> ask(Case& asked, const TableLook* facts, Now now);
  Result<> on_answer(Case& asked, const Answer& answer, bool with_rows, Now now);
  void judge(Case& judged, Now now) const;
  std::vector<SettledDoubt> take_settled();
  static void try_later(Case& failed, const std::string& why, Now now);
  static void end_unseen(Case& ended, const std::string& why);

  const RecentRows& recent_;
  ConnectionOptions options_;
  SqlRunner runner_;
  std::list<Case> cases_;
  Case* current_ = nullptr;
};

}  // namespace outrider
