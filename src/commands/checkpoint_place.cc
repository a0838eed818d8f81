#include "commands/checkpoint_place.h"

#include <chrono>
#include <string>
#include <utility>

#include "outrider/config/secrets.h"
#include "pipeline/pipeline.h"
#include "postgres/checkpoints/checkpoint_commands.h"
#include "postgres/checkpoints/checkpoint_table.h"
#include "postgres/client/sql_session.h"
#include "sinks/kafka/checkpoints/forget_position.h"
#include "sinks/kafka/checkpoints/position_reader.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kKafkaPatience{15};

class PositionTopicPlace final : public CheckpointPlace {
 public:
  explicit PositionTopicPlace(ProducerSettings settings) : settings_(std::move(settings)) {}

  Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) override {
    const SystemClock clock;
    OUTRIDER_TRY(const auto loop, EventLoop::create());
    OUTRIDER_TRY(const auto reader,
                 PositionReader::create(loop.get(), settings_,
                                        PositionSearch(identity, settings_.source_name),
                                        PositionRead::committed_if_needed));
    MonoTime until = clock.now().mono + kKafkaPatience;
    while (true) {
      OUTRIDER_TRY(const bool done, reader->drive());
      if (done) {
        return reader->search().checkpoint();
      }
      if (reader->take_progress()) {
        until = clock.now().mono + kKafkaPatience;
      }
      if (clock.now().mono >= until || loop->take_signals().stop > 0) {
        return fail(ErrorKind::transient,
                    "what the relay has noted about slot \"" + identity.slot +
                        "\" could not be read: " + reader->wait_reason(),
                    "see that kafka.bootstrap_servers can be reached, then run the command again");
      }
      loop->wait(reader->has_more() ? MonoTime{} : until);
    }
  }

  Result<> forget(const SlotIdentity& identity, bool force) override {
    if (!force) {
      OUTRIDER_TRY(check_position_unused(settings_, identity));
    }
    return forget_position(settings_, identity);
  }

 private:
  const ProducerSettings settings_;
};

Result<std::unique_ptr<SqlSession>> open_checkpoint_session(const PipelineConfig& config) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(checkpoint_dsn(config)));
  return SqlSession::open(conninfo, {.application_name = "outrider_checkpoints",
                                     .dsn_name = checkpoint_dsn_name(config)});
}

class CheckpointTablePlace final : public CheckpointPlace {
 public:
  explicit CheckpointTablePlace(PipelineConfig config) : config_(std::move(config)) {}

  Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) override {
    OUTRIDER_TRY(const auto session, open_checkpoint_session(config_));
    return read_checkpoint(*session, identity, config_.source.name);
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

Result<std::unique_ptr<CheckpointPlace>> CheckpointPlace::of(const PipelineConfig& config) {
  if (!capabilities_of(config.sink()).position_topic) {
    return std::unique_ptr<CheckpointPlace>(std::make_unique<CheckpointTablePlace>(config));
  }
  OUTRIDER_TRY(ProducerSettings settings, producer_settings(config));
  return std::unique_ptr<CheckpointPlace>(
      std::make_unique<PositionTopicPlace>(std::move(settings)));
}

Result<> check_checkpoint_table_of(const PipelineConfig& config) {
  if (!uses_checkpoint_table(config)) {
    return {};
  }
  OUTRIDER_TRY(const auto session, open_checkpoint_session(config));
  return check_checkpoint_table(*session);
}

}  // namespace outrider
