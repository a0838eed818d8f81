// DiscardSearch reads the discards of a few event ids for the relay's answer to `trace`.
//
// It owns one read-only connection. Nothing blocks, and the event loop must outlive it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "postgres/client/side_connection.h"
#include "postgres/dead_letters/discards.h"

namespace outrider {

class DiscardSearch {
 public:
  /// `with_letters` first looks which of the ids are dead letters. It gives up at `end`.
  DiscardSearch(EventLoop& loop, const PipelineConfig& config, std::vector<std::string> ids,
                bool with_letters, MonoTime end);

  /// Continues the search, and returns true when it is over.
  bool step(Now now);
  MonoTime deadline() const { return *earliest(end_, runner_.deadline()); }

  /// Nothing if the search has failed, or the database keeps no discards.
  const std::optional<std::vector<Discard>>& found() const { return found_; }
  const Trouble& trouble() const { return trouble_; }
  /// False if the dead letters were not read.
  bool is_no_letter(const std::string& table, const std::string& id) const;

 private:
  using Take = Result<> (DiscardSearch::*)(const QueryResult&, Now);

  Result<> send(const std::string& sql, Now now, Take take);
  Result<> on_access(const QueryResult& rows, Now now);
  Result<> on_letters(const QueryResult& rows, Now now);
  Result<> on_discards(const QueryResult& rows, Now now);
  Result<> read_discards(Now now);

  const std::string slot_;
  const Result<TableRule> tables_;
  const std::vector<std::string> ids_;
  const bool with_letters_;
  const MonoTime end_;
  SideConnection runner_;
  DiscardAccess access_;
  std::optional<std::set<std::pair<std::string, std::string>>> letters_;  ///< Tables and ids.
  std::optional<std::vector<Discard>> found_;
  Trouble trouble_;
  bool done_ = false;
};

}  // namespace outrider
