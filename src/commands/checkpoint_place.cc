#include "commands/checkpoint_place.h"

#include <utility>

#include "commands/admin_session.h"
#include "pipeline/pipeline_sink.h"
#include "postgres/checkpoints/checkpoint_commands.h"
#include "postgres/receipts/lost_slot.h"

namespace outrider {
namespace {

Result<std::unique_ptr<SqlSession>> open_checkpoint_session(const PipelineConfig& config) {
  return open_dsn(checkpoint_dsn(config), {.application_name = "outrider_checkpoints",
                                           .dsn_name = checkpoint_dsn_name(config)});
}

class CheckpointTablePlace final : public CheckpointPlace {
 public:
  explicit CheckpointTablePlace(PipelineConfig config) : config_(std::move(config)) {}

  Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    return read_checkpoint(*session, identity, config_.source.name);
  }

  Result<> rewrite(const StoredPosition& position) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    return rewrite_checkpoint(*session, position, config_.source.name);
  }

  Result<> forget(const SlotIdentity& identity, bool force) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    if (!force) {
      OUTRIDER_TRY(check_checkpoint_unused(*session, identity, config_.source.name));
    }
    return forget_checkpoint(*session, identity, config_.source.name);
  }

 private:
  const PipelineConfig config_;
};

}  // namespace

Result<std::unique_ptr<CheckpointPlace>> checkpoint_place_of(const PipelineConfig& config) {
  if (!capabilities_of(config.sink()).position_topic) {
    return std::unique_ptr<CheckpointPlace>(std::make_unique<CheckpointTablePlace>(config));
  }
  return driver_of(config.sink()).position_topic(config);
}

Result<> forbid_slot_replacement(const PipelineConfig& config, const SlotIdentity& identity) {
  OUTRIDER_TRY(const auto place, checkpoint_place_of(config));
  OUTRIDER_TRY(std::optional<StoredPosition> stored, place->read(identity));
  if (!stored || LostSlot::of(*stored).kind.empty()) return {};
  if (!identity.system_id.empty() && stored->identity.system_id != identity.system_id) return {};
  stored->catalog = LostSlot().noted_in(stored->catalog);
  return place->rewrite(*stored);
}

Result<> check_checkpoint_table_of(const PipelineConfig& config) {
  if (!uses_checkpoint_table(config)) {
    return {};
  }
  OUTRIDER_TRY(const auto session, open_checkpoint_session(config));
  return check_checkpoint_table(*session);
}

}  // namespace outrider
