// CheckpointStore is the interface that stores a checkpoint, the relay's own copy of its slot's
// position (docs/reference/recovery.md).
//
// The owner of a store drives its I/O and reports its errors; a store in the broker is driven with
// its sink. It runs on the event loop thread and never blocks. A store writes only what was asked
// of it since the last open() or withdraw(), so that no write can precede the slot's validation.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/lsn.h"
#include "core/ports/pollable.h"
#include "core/ports/position.h"

namespace outrider {

enum class SaveMode : std::uint8_t {
  /// The store may put the write off.
  lazy,
  /// Something waits for the write, such as a stop.
  exact,
};

class CheckpointStore {
 public:
  virtual ~CheckpointStore() = default;

  /// Loads the slot's checkpoint and, under exactly_once, fences earlier Kafka producers. Called
  /// once the relay holds the slot, and again after a sink restart has closed the store.
  virtual void open(const SlotIdentity& identity, Now now) = 0;

  /// Drops the requests that are not being written yet, because the relay has lost the slot. The
  /// store may close. An open Kafka transaction can still commit.
  virtual void withdraw() = 0;

  /// Whether the checkpoint has been loaded, so that records may be produced.
  virtual bool is_open() const = 0;

  /// The checkpoint that open() loaded, or nullopt if this slot name and database never had one.
  /// It outlasts withdraw(), since the error about a lost slot takes its time from there.
  virtual std::optional<StoredPosition> loaded() const = 0;

  /// These set the initial snapshot's progress and the outbox tables' last checked catalog
  /// metadata. Both are saved in every later checkpoint.
  virtual void note_snapshot(const std::string& snapshot, Now now) = 0;
  virtual void note_catalog(std::string_view catalog, Now now) = 0;
  /// Has the next save() write that metadata even if the position stands still. Returns true once
  /// it is durable, or if the store keeps nothing.
  virtual bool persist_catalog() { return true; }
  /// Sets StoredPosition::receipts_from of every later checkpoint.
  virtual void note_receipts_from(Lsn /*lsn*/) {}

  /// Requests a checkpoint at `lsn`, up to which all records are acknowledged. The call is cheap.
  virtual void save(Lsn lsn, SaveMode mode, Now now) = 0;

  /// The highest position that may be confirmed to the slot.
  virtual Lsn durable() const = 0;

  /// Returns true if the relay can shut down at `lsn` without writing another checkpoint.
  virtual bool settled_at(Lsn lsn) const { return durable() == Lsn::max() || durable() == lsn; }

  /// Returns the id that this process stores in its checkpoints to identify their writer.
  virtual std::string_view writer() const = 0;

  /// The number that this relay stores in its checkpoints. Each load draws a higher one than any
  /// relay has stored so far. It is 0 if the store keeps nothing.
  virtual std::uint64_t tenure() const { return 0; }
  /// The highest of this relay's numbers after which another relay has held the slot; 0 for none.
  virtual std::uint64_t superseded_tenure() const { return 0; }
  /// Whether a former holder would learn from the store that this relay has held the slot. Until
  /// then the dead letters must stay as that holder knows them.
  virtual bool is_signed() const { return true; }
};

/// A checkpoint store outside the broker. An error from drive() closes the store, and the relay
/// must acquire the slot again.
class DrivenCheckpointStore : public CheckpointStore, public Pollable {
 public:
  /// Tells the operator why a checkpoint cannot be loaded or written, if so.
  virtual Trouble trouble() const = 0;

  /// The time since which a checkpoint has been waiting to become durable.
  virtual std::optional<MonoTime> pending_since() const = 0;
};

/// The store of a pipeline that keeps no checkpoint, such as a dry run.
class NoCheckpoints final : public CheckpointStore {
 public:
  void open(const SlotIdentity& /*identity*/, Now /*now*/) override {}
  void withdraw() override {}
  bool is_open() const override { return true; }
  std::optional<StoredPosition> loaded() const override { return std::nullopt; }
  void note_snapshot(const std::string& /*snapshot*/, Now /*now*/) override {}
  void note_catalog(std::string_view /*catalog*/, Now /*now*/) override {}
  void save(Lsn /*lsn*/, SaveMode /*mode*/, Now /*now*/) override {}
  Lsn durable() const override { return Lsn::max(); }
  std::string_view writer() const override { return {}; }
};

}  // namespace outrider
