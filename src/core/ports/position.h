// Positions outside PostgreSQL: what the relay writes down in Kafka about its slot, and what is
// judged from it.
//
// At least once: a *witness*, the highest position that may have been confirmed, durable before the
// slot is confirmed past it. Exactly once: the *stored position*, written in the same Kafka
// transaction as the records before it, which is the witness as well. Plain data.
// Rules: docs/internals/design/checkpoints.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/lsn.h"
#include "core/model/dead_letter.h"

namespace outrider {

/// Names the slot whose positions are meant; positions of different identities do not compare.
struct SlotIdentity {
  std::string system_id;
  std::string database;
  std::string slot;
  std::uint32_t timeline = 0;  ///< Of the server now; a promotion raises it.
  /// Those that source.dsn names, as HOST:PORT; empty if they are not known. Only these tell a
  /// physical copy from its original. They are no part of the slot's name.
  std::vector<std::string> hosts = {};

  bool operator==(const SlotIdentity& other) const {
    return std::tie(system_id, database, slot, timeline) ==
           std::tie(other.system_id, other.database, other.slot, other.timeline);
  }
};

/// Ties a position to one history of the WAL: a restored copy or a clone has the same system
/// identifier and timeline, and other transactions at the same positions. No event was published
/// between the mark and the position that carries it.
struct HistoryMark {
  enum class Kind : std::uint8_t {
    none,          ///< The writer stored no mark.
    start,         ///< The relay began at `lsn`, before `time`, and has published nothing since.
    commit,        ///< The last transaction with events: its commit record, xid and commit time.
    before,        ///< Events before `lsn` are published; all were committed before `time`.
    split_before,  ///< The same, and a partly published transaction commits at `lsn`.
  };
  Kind kind = Kind::none;
  Lsn lsn;
  std::uint32_t xid = 0;  ///< 0: unknown. Of a non-transactional message: a hash of its content.
  WallTime time{};        ///< By the server's clock.

  bool operator==(const HistoryMark&) const = default;
};

/// The most dead letters that are sent again in one batch.
inline constexpr std::uint32_t kRetriedLettersMax = 1'000;

/// From where a stream goes on: everything committed before `lsn` is in, and the first
/// `partial_rows` outbox rows of the transaction whose commit record starts at `partial_commit_lsn`
/// (at or after `lsn`; only when a transaction had to be split).
struct ResumePoint {
  Lsn lsn;
  Lsn partial_commit_lsn;
  std::uint64_t partial_rows = 0;
  /// Names the dead letters that were sent again in the same Kafka transaction, together with
  /// `retried_row` and `retried_numbers`, as RetryOutcome does; 0: none.
  std::int64_t retried_letter = 0;
  /// How far a snapshot has come that is published before the stream, in the source's own words;
  /// empty: none is under way (docs/internals/design/sources.md).
  std::string snapshot = {};
  RowPlace retried_row = {};
  /// Of the tables and ids of those `partial_rows`: under other settings the same count names other
  /// rows. 0: not known.
  std::uint64_t partial_digest = 0;
  HistoryMark history = {};
  std::vector<std::int64_t> retried_numbers = {};

  /// Returns this point with the dead letters that `other` names.
  ResumePoint with_retried_of(const ResumePoint& other) const {
    ResumePoint point = *this;
    point.retried_letter = other.retried_letter;
    point.retried_row = other.retried_row;
    point.retried_numbers = other.retried_numbers;
    return point;
  }

  bool operator==(const ResumePoint&) const = default;
};

/// In ResumePoint::snapshot: the slot it belongs to is about to be made, nothing is published yet.
inline constexpr char kSnapshotPending[] = "pending";

struct StoredPosition {
  SlotIdentity identity;
  ResumePoint point;  ///< The slot was not confirmed beyond its `lsn`.
  /// Everything before it is delivered. It is below `point.lsn` only in a witness of record 1,
  /// which ran ahead by a margin.
  Lsn flushed;
  bool exactly_once = false;  ///< Written with the records; else a witness.
  std::string writer;         ///< The process that wrote it, by a random name.
  /// What the source last knew about its catalogue, as a JSON object; empty: nothing.
  std::string catalog = {};
  /// By the writer's clock, cut to whole seconds; only of a record that was read.
  std::optional<WallTime> written_at = {};
  /// The number under which its writer held the slot.
  std::uint64_t tenure = 0;
  /// Only relays that keep receipts have confirmed the slot beyond this position. Lsn::max() if the
  /// writer keeps none.
  Lsn receipts_from = Lsn::max();
};

}  // namespace outrider
