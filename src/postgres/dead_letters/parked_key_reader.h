// ParkedKeyReader reads a pipeline's parked keys once, for a sender that does not hold the slot.
//
// Thread: loop. Errors of drive(): those that need a person; it retries the others. Limits: one
// entry for each lane, of which a relay parks at most dead_letters.parked_keys_max.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "config/config.h"
#include "postgres/client/side_connection.h"

namespace outrider {

class ParkedKeyReader {
 public:
  ParkedKeyReader(EventLoop& loop, const PipelineConfig& config, const DsnProvider& source,
                  const DsnProvider& letters);

  Result<> drive(Now now);
  std::optional<MonoTime> deadline() const;
  const Trouble& trouble() const { return system_id_ ? letters_.trouble() : source_.trouble(); }

  bool is_done() const { return is_done_; }
  /// A letter without a topic counts for all topics, since only a relay routes it.
  bool is_parked(std::string_view key, std::string_view topic) const;

 private:
  Result<> ask_for_server(Now now);
  Result<> ask_for_keys(Now now);

  const std::string slot_;
  const bool by_topic_;
  SideConnection source_;
  SideConnection letters_;
  std::optional<std::string> system_id_;                 ///< Empty if the role may not read it.
  std::set<std::pair<std::string, std::string>> lanes_;  ///< Keys and topics, in hexadecimal.
  bool is_done_ = false;
};

}  // namespace outrider
