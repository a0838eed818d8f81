// The records of the position topic: one key a slot, the newest value counts.
//
// Key {"v":1,"database":…,"slot":…}; value {"v":1,"kind":"witness"|"position","system_id":…,
// "timeline":…,"lsn":…,"flushed_lsn":…,"writer":…,"written_at":…}, within a split transaction
// "partial_commit_lsn" and "partial_rows", with a dead letter that was sent again "retried_letter",
// "retried_commit_lsn" and "retried_index",
// while a snapshot is published "snapshot" (docs/internals/design/sources.md). The tenure,
// `receipts_from` and the HistoryMark stand in "writer", as
// name.tenure@lsn;kind;lsn;xid;microseconds. With source.name the key's slot is "name/slot", which
// released readers take for another slot. The system is not in the key, so that a record of another
// system is found and judged. Reading is strict; another version is a configuration error. Pure.
// Format and reasons: docs/internals/design/checkpoints.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "core/ports/position.h"

namespace outrider {

constexpr int kPositionVersion = 1;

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

/// `whose`: database and slot, as the key says.
Result<StoredPosition> decode_position(std::string_view value, const SlotIdentity& whose);

}  // namespace outrider
