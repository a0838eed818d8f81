// KeyRows searches a pipeline's outbox tables for the newest rows of one key, or of one id.
//
// The relay and `outrider trace` both drive it. It owns one read-only connection, and searches each
// table in a transaction of its own. The key may be personal data, so it is sent only as a
// parameter, and the server's error texts are not passed on. Nothing blocks, and the event loop
// must outlive it. A table that cannot be searched becomes a gap in the result.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/model/change.h"
#include "postgres/client/side_connection.h"
#include "postgres/schema/receipt_state.h"
#include "service/admin/event_answer.h"

namespace outrider {

class KeyRows {
 public:
  enum class By : std::uint8_t { key, id };

  /// The server cancels a statement that is still running at `end`.
  KeyRows(EventLoop& loop, const PipelineConfig& config, const std::string& key, MonoTime end,
          By by = By::key);

  /// Continues the search, and returns true when it is over.
  bool step(Now now);
  std::optional<MonoTime> deadline() const { return runner_.deadline(); }
  /// The events have the facts of their rows, and are not judged yet.
  FoundEvents& found() { return found_; }

 private:
  Result<> read_receipts(Now now);
  Result<> list_tables(Now now);
  Result<> next_table(Now now);
  Result<> search_table(const QueryResult& described, Now now);
  Result<> take_rows(const QueryResult& rows, Now now);
  Result<> end_table(Now now);
  SqlRunner::Timeout time_left(Now now) const;
  SqlRunner::OnAnswer then(Result<> (KeyRows::*take)(const QueryResult&, Now));

  const PipelineConfig config_;
  const std::vector<std::string> spellings_;
  const By by_;
  const MonoTime end_;
  SideConnection runner_;
  std::vector<QualifiedName> tables_;  ///< Those that are left. The last one is being searched.
  ReceiptState receipts_;
  FoundEvents found_;
  bool done_ = false;
};

}  // namespace outrider
