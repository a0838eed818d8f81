#include "commands/shared/database/checkpoint_place.h"

#include <cstdio>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "postgres/checkpoints/checkpoint_commands.h"
#include "postgres/receipts/lost_slot.h"
#include "service/pipeline/pipeline_sink.h"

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

  Result<> amend(const SlotIdentity& identity, const Amendment& amendment) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    for (int attempt = 0; attempt < kAmendmentsMax; ++attempt) {
      OUTRIDER_TRY(const bool is_done,
                   amend_checkpoint(*session, identity, config_.source.name, amendment));
      if (is_done) return {};
    }
    return fail(amendments_overtaken());
  }

  Result<> check_unused(const SlotIdentity& identity) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    return check_checkpoint_unused(*session, identity, config_.source.name);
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

Result<std::optional<StoredPosition>> await_checkpoint(CheckpointPlace& place,
                                                       const SlotIdentity& identity,
                                                       std::chrono::seconds patience) {
  const SystemClock clock;
  for (const MonoTime end = clock.now().mono + patience;;) {
    Result<std::optional<StoredPosition>> read = place.read(identity);
    if (read || read.error().code != kOpenTransactionCode || clock.now().mono >= end) return read;
    std::fflush(stdout);
    std::fputs("outrider: waiting for Kafka to abort the open transaction of a former relay\n",
               stderr);
  }
}

Result<> forbid_slot_replacement(const PipelineConfig& config, const SlotIdentity& identity) {
  OUTRIDER_TRY(const auto place, checkpoint_place_of(config));
  return place->amend(identity, [&identity](StoredPosition& stored) {
    const bool is_foreign =
        !identity.system_id.empty() && stored.identity.system_id != identity.system_id;
    if (is_foreign || LostSlot::of(stored).kind.empty()) return false;
    stored.catalog = LostSlot().noted_in(stored.catalog);
    return true;
  });
}

Result<> check_checkpoint_table_of(const PipelineConfig& config) {
  if (!uses_checkpoint_table(config)) {
    return {};
  }
  OUTRIDER_TRY(const auto session, open_checkpoint_session(config));
  return check_checkpoint_table(*session);
}

}  // namespace outrider
