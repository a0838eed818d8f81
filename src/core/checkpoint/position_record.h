// The records of the position topic: one key a slot, the newest value counts.
//
// A key names the database and the slot, but not the system, so that a record of another system is
// found and judged. With source.name its slot is "name/slot". A value is one JSON object; one of an
// unknown version is a configuration error. Pure. Format: docs/internals/stored-formats.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "core/ports/position.h"

namespace outrider {

std::string encode_position_key(const SlotIdentity& identity, std::string_view source_name = {});
std::string encode_position(const StoredPosition& position, WallTime written_at);

/// The slot under whose key the relays of one server put their session marker. No slot has its
/// name.
SlotIdentity marker_identity(const SlotIdentity& identity);
std::string encode_session_marker(std::string_view writer);
/// The slot under whose key a tenure keeps a copy of its checkpoint, which no other replaces.
SlotIdentity copy_identity(const SlotIdentity& identity, std::uint64_t tenure);

enum class PositionKeyIs : std::uint8_t {
  ours,      ///< Of this slot and database, under any source name.
  anothers,  ///< Of another slot or database.
  foreign,   ///< Not written by an Outrider.
};

/// A configuration error if another version of Outrider wrote it and it may be ours.
/// `source_name` gets the name in the key, if it has one.
Result<PositionKeyIs> judge_position_key(std::string_view key, const SlotIdentity& identity,
                                         std::string* source_name = nullptr);

/// `whose`: database and slot, as the key says. `tenure` is for a record that has none, and is
/// above the numbers of all tenures that began before it was written.
Result<StoredPosition> decode_position(std::string_view value, const SlotIdentity& whose,
                                       std::uint64_t tenure = 0);

/// Reads the stored parts of a mark; nothing if one is malformed.
std::optional<HistoryMark> history_mark_of(std::string_view kind, std::string_view lsn,
                                           std::string_view xid, std::string_view microseconds);

}  // namespace outrider
