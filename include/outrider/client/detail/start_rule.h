// Where the inbox begins to read a partition, and whether records before that place are gone.
//
// Pure. The reasons are in docs/internals/design/program.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

namespace outrider::client_detail {

/// Tells a record from the one at the same offset of another topic with the same name.
struct Landmark {
  std::int64_t offset = 0;
  std::int64_t timestamp_ms = -1;
  std::string id;
};

/// The work of all records before `next` is in the database.
struct Position {
  std::int64_t next = 0;
  std::optional<Landmark> last = {};
};

struct Gap {
  Position from;
  std::optional<std::int64_t> last_offset;  ///< Nothing if the topic was made anew.
};

/// What this process has seen of a partition since it last began to read it.
enum class Finding {
  none,
  no_landmark,  ///< Kafka had no offset, and the record that could vouch for the topic is missing.
  remade,
};

struct StartFacts {
  std::optional<Position> stored;
  std::int64_t committed = -1;  ///< Negative if Kafka has no offset.
  bool is_marked = false;
  std::int64_t beginning = 0;
  std::int64_t end = 0;
  Finding finding = Finding::none;
  bool begins_at_the_end = false;  ///< The user's choice for a partition that was never read.
};

struct Start {
  Position position;
  std::optional<Gap> gap = {};
  bool is_rewind = false;  ///< The database lacks work that Kafka's offset has passed.
};

inline Start start_of(const StartFacts& facts) {
  const bool has_offset = facts.committed >= 0;
  if (!facts.stored && !has_offset)
    return {{facts.begins_at_the_end ? facts.end : facts.beginning}};
  // A database that has lost even its position may have lost any work.
  Position done = facts.stored.value_or(Position());
  Start start{done};
  if (has_offset && !facts.is_marked) {
    // An operator has set the offset, or a release that stored no position.
    start.position = {facts.committed};
    done.next = std::max(done.next, facts.committed);
  } else if (has_offset) {
    start.position.next = std::min(done.next, facts.committed);
    start.is_rewind = done.next < facts.committed;
  }
  if (facts.finding == Finding::remade || start.position.next > facts.end) {
    return {{facts.beginning}, Gap{done, std::nullopt}};
  }
  // Kafka drops a group's offsets with their topic, so without a landmark this may be a new one.
  const bool is_unproven = !has_offset && !done.last && !facts.begins_at_the_end;
  if (is_unproven || facts.finding == Finding::no_landmark) start.position = {facts.beginning};
  if (done.next < facts.beginning) start.gap = Gap{done, facts.beginning - 1};
  start.position.next = std::max(start.position.next, facts.beginning);
  return start;
}

}  // namespace outrider::client_detail
