// The port that keeps a slot's position outside PostgreSQL (docs/CHECKPOINTS.md).
//
// Whoever owns a store drives it and reports its errors; a store in the broker is driven with its
// sink. Thread: loop; nothing blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/clock.h"
#include "outrider/base/lsn.h"
#include "outrider/ports/pollable.h"
#include "outrider/ports/position.h"

namespace outrider {

enum class SaveMode : std::uint8_t {
  /// The store decides when to write, and may write a later position to save writes.
  lazy,
  /// The last position before a stop. Once it is written, durable() is exactly this position.
  exact,
};

class CheckpointStore {
 public:
  virtual ~CheckpointStore() = default;

  /// The relay holds the slot now: load its checkpoint and, with transactions, fence whoever
  /// produced for it before. Also after a restart of the sink has closed the store.
  virtual void open(const SlotIdentity& identity, Now now) = 0;

  /// loaded() is valid and records may be produced.
  virtual bool is_open() const = 0;

  /// What open() found; nothing if no checkpoint of this slot name and database was ever stored.
  virtual std::optional<StoredPosition> loaded() const = 0;

  /// Stored with every checkpoint from now on: ResumePoint::snapshot, StoredPosition::catalog.
  virtual void note_snapshot(const std::string& snapshot, Now now) = 0;
  virtual void note_catalog(std::string_view catalog, Now now) = 0;

  /// The relay has flushed `lsn` and wants to confirm it. Cheap.
  virtual void save(Lsn lsn, SaveMode mode, Now now) = 0;

  /// The slot may be confirmed up to here.
  virtual Lsn durable() const = 0;

  /// A stop at this position has nothing more to save.
  virtual bool settled_at(Lsn lsn) const { return durable() == Lsn::max() || durable() == lsn; }

  /// The name with which this process signs its checkpoints.
  virtual std::string_view writer() const = 0;
};

/// A store outside the broker. After an error from drive() it is closed, and the slot has to be
/// acquired anew.
class DrivenCheckpointStore : public CheckpointStore, public Pollable {
 public:
  /// Why it cannot load or write now, for people; empty when it can, or need not.
  virtual std::string trouble() const = 0;

  /// Since when a checkpoint waits to be durable.
  virtual std::optional<MonoTime> pending_since() const = 0;
};

/// For a pipeline that keeps no checkpoint, such as a dry run.
class NoCheckpoints final : public CheckpointStore {
 public:
  void open(const SlotIdentity& /*identity*/, Now /*now*/) override {}
  bool is_open() const override { return true; }
  std::optional<StoredPosition> loaded() const override { return std::nullopt; }
  void note_snapshot(const std::string& /*snapshot*/, Now /*now*/) override {}
  void note_catalog(std::string_view /*catalog*/, Now /*now*/) override {}
  void save(Lsn /*lsn*/, SaveMode /*mode*/, Now /*now*/) override {}
  Lsn durable() const override { return Lsn::max(); }
  std::string_view writer() const override { return {}; }
};

}  // namespace outrider
