// SlotReplacer replaces a lost slot of a relay that is going to stop, within the limits for that.
//
// After each step it reads the server's state again, so that it can continue what a killed relay
// has begun, and work beside a partner. Owns one replication connection, which is open only during
// a replacement. Thread: loop; nothing blocks. It gives up after kFailuresMax errors, but waits for
// open transactions without a limit. Rules: docs/reference/recovery.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "config/config.h"
#include "core/ports/slot_replacement.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/receipts/lost_slot.h"

namespace outrider {

/// Whether the settings allow a replacement at all.
bool replaces_before_stop(const PipelineConfig& config);

class SlotReplacer final : public SlotReplacement {
 public:
  static constexpr int kFailuresMax = 10;

  SlotReplacer(std::unique_ptr<SqlConnection> walsender, const PipelineConfig& config,
               NoteSink note);

  /// For `repair`: a person wants the slot, even a second one or one whose WAL has no limit. The
  /// first error then ends the replacement.
  void insist() { insists_ = true; }

  void begin(const std::optional<StoredPosition>& known) override;
  void cancel() override;
  void drive(Now now) override;
  std::optional<MonoTime> deadline() const override;
  State state() const override { return state_; }
  void take_checkpoint(const std::optional<StoredPosition>& stored) override;
  std::string catalog() const override { return catalog_; }
  void catalog_stored() override { state_ = State::busy; }
  Lsn new_slot() const override { return new_slot_; }

 private:
  using OnRows = Result<> (SlotReplacer::*)(const QueryResult&, Now);

  /// What one round of questions has found.
  struct Server {
    std::string system_id;
    std::uint32_t timeline = 0;
    Lsn wal_end;
    ServerFacts facts;
    bool has_publication = false;
    bool is_registered = false;  ///< For receipts.
    std::optional<LostSlot> receipts;
  };

  Result<> send(const std::string& sql, OnRows on_rows, Now now);
  Result<> on_identity(const QueryResult& rows, Now now);
  Result<> on_slot(const QueryResult& rows, Now now);
  Result<> on_settings(const QueryResult& rows, Now now);
  Result<> on_receipts(const QueryResult& rows, Now now);
  Result<> take_next_step(Now now);
  Result<> finish(const SlotFacts& slot, Now now);
  Result<> write_note(LostSlot lost, LostSlot::Note note, Now now);
  Result<> create(const LostSlot& lost, Now now);
  std::string server_obstacle(const LostSlot& lost) const;
  std::string obstacle(const LostSlot& lost) const;
  Plugin plugin_for(const LostSlot& lost) const;
  void decline(const std::string& why);

  const SourceConfig source_;
  const bool wants_receipts_;
  const NoteSink note_;
  SqlRunner runner_;

  bool insists_ = false;
  State state_ = State::idle;
  Server server_;
  std::optional<LostSlot> known_;
  std::optional<LostSlot> checkpoint_;
  std::string catalog_;
  bool had_receipts_ = false;  ///< The checkpoint's writer kept them.
  bool was_missing_ = false;
  int failures_ = 0;
  Lsn new_slot_;
};

}  // namespace outrider
