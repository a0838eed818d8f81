// ParkedLanes knows which keys wait behind a dead letter, and when each is tried again.
//
// The schedule lives here and not in the table, so that waiting letters cost the server nothing. A
// start therefore finds every lane due. Thread: loop. Pure. Limits: one entry for each lane, of
// which the failure policy admits dead_letters.parked_keys_max.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "core/ports/dead_letter_store.h"
#include "core/relay/destination.h"

namespace outrider {

class ParkedLanes {
 public:
  struct State {
    /// Only later rows wait. Earlier ones come again after a crash, and were sent before.
    RowPlace first;
    MonoTime due{};
    bool has_unmapped = false;  ///< A letter holds a raw row, and so has no topic in the table.
    /// The topic or route whose absence ended the last retry.
    std::optional<Destination> away = {};
  };

  /// `by_topic`: the sink keeps a key's order only within a topic.
  explicit ParkedLanes(bool by_topic) : by_topic_(by_topic) {}

  bool by_topic() const { return by_topic_; }
  Lane lane_of(std::string_view key, std::string_view topic) const {
    return {std::string(key), std::string(by_topic_ ? topic : "")};
  }
  /// True if this row has to wait behind a dead letter.
  bool holds_back(std::string_view key, std::string_view topic, const RowPlace& row) const {
    if (lanes_.empty() || key.empty()) return false;
    const auto found = lanes_.find(Name(key, by_topic_ ? topic : ""));
    return found != lanes_.end() && found->second.first < row;
  }
  std::size_t size() const { return lanes_.size(); }
  const State* find(const Lane& lane) const;
  std::vector<Lane> of_key(std::string_view key) const;

  /// Notes a letter of the lane. Returns true if the lane is new; only then does `due` count.
  bool park(const Lane& lane, const RowPlace& row, bool mapped, MonoTime due);
  void free(const Lane& lane) { lanes_.erase(lane); }
  void free_all() { lanes_.clear(); }

  void set_due(const Lane& lane, MonoTime due, std::optional<Destination> away = {});
  void make_due(std::string_view key);
  void make_all_due();
  /// No lane is due before this time.
  std::optional<MonoTime> next_due() const { return next_due_; }
  /// Returns the lanes that are due, the oldest first. They stay due until set_due() or free().
  std::vector<Lane> due(MonoTime now);

 private:
  using Name = std::pair<std::string_view, std::string_view>;
  struct ByName {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)
    static Name name(const Name& given) { return given; }
    static Name name(const Lane& lane) { return {lane.key, lane.topic}; }
    bool operator()(const auto& one, const auto& other) const { return name(one) < name(other); }
  };

  bool by_topic_;
  std::map<Lane, State, ByName> lanes_;
  std::optional<MonoTime> next_due_;
};

}  // namespace outrider
