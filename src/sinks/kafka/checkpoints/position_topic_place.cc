#include "sinks/kafka/checkpoints/position_topic_place.h"

#include <chrono>
#include <utility>

#include "outrider/loop/event_loop.h"
#include "sinks/kafka/checkpoints/forget_position.h"
#include "sinks/kafka/checkpoints/position_reader.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kPositionReadTimeout{15};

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
    MonoTime until = clock.now().mono + kPositionReadTimeout;
    while (true) {
      OUTRIDER_TRY(const bool done, reader->drive());
      if (done) {
        return reader->search().checkpoint();
      }
      if (reader->take_progress()) {
        until = clock.now().mono + kPositionReadTimeout;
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

}  // namespace

std::unique_ptr<CheckpointPlace> make_position_topic_place(ProducerSettings settings) {
  return std::make_unique<PositionTopicPlace>(std::move(settings));
}

}  // namespace outrider
