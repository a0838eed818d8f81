// The RabbitMQ sink and the checkpoint table for the contract suite, on a scripted broker.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "postgres/checkpoints/checkpoint_table.h"
#include "sinks/keyed/keyed_sink.h"
#include "sinks/rabbitmq/rabbit_transport.h"
#include "support/cpp/fake_checkpoints.h"
#include "support/cpp/fake_rabbit.h"
#include "support/cpp/sink_contract.h"

namespace outrider::test {

class RabbitHarness final : public SinkHarness {
 public:
  RabbitHarness() {
    pipeline_.rabbitmq.hosts.raw = broker_.address();
    broker_.fate = [this](const FakeRabbit::Published& message) {
      if (fault_ == SinkFault::too_large) return FakeRabbit::Fate::too_large;
      if (fault_ != SinkFault::stalled) return FakeRabbit::Fate::store;
      unanswered_.push_back(message);
      return FakeRabbit::Fate::no_answer;
    };
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override {
    broker_.serve();
    loop_->wait(now().mono + std::chrono::milliseconds(1));
  }

  std::vector<SeenRecord> read() override {
    std::vector<SeenRecord> seen;
    for (const auto& message : broker_.stored) seen.push_back({message.key, message.body});
    return seen;
  }

  // SinkFault::busy needs nothing: the sink is busy while it checks an exchange.
  void set_fault(SinkFault fault) override {
    fault_ = fault;
    table_.write_error = fault == SinkFault::stalled ? "53100" : "";
    broker_.refused_exchanges.clear();
    if (fault == SinkFault::forbidden_topic) {
      broker_.refused_exchanges[kContractTopic] = AMQP_ACCESS_REFUSED;
    }
    for (const FakeRabbit::Published& message : std::exchange(unanswered_, {})) {
      broker_.stored.push_back(message);
      broker_.ack(message.tag);
    }
  }

  void replace_process() override {
    const auto as_written = [](const SecretText& text) { return text.raw; };
    sink_.emplace(
        make_rabbitmq_transport(*loop_, pipeline_, as_written, [](LogLevel, std::string_view) {})
            .value(),
        make_checkpoint_table(
            *loop_, pipeline_, {}, [](const SourceNote&) {}, server_.connector()));
  }

 private:
  SinkFault fault_ = SinkFault::none;
  FakeRabbit broker_;
  std::vector<FakeRabbit::Published> unanswered_;
  FakePostgres server_;
  FakeCheckpointTable table_{server_};
  PipelineConfig pipeline_;
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};

}  // namespace outrider::test
