// Every sink against cpp/sink_contract.h: the real ones, and the fakes that stand in for them.
#include "support/cpp/sink_contract.h"

#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdio>
#include <mutex>
#include <optional>
#include <random>
#include <sstream>
#include <thread>

#include "base/base64.h"
#include "base/json.h"
#include "base/loop/event_loop.h"
#include "config/secrets.h"
#include "postgres/checkpoints/checkpoint_table.h"
#include "sim/sim_world.h"
#include "sinks/handler/handler_transport.h"
#include "sinks/kafka/producer.h"
#include "sinks/keyed/keyed_sink.h"
#include "sinks/nats/nats_transport.h"
#include "sinks/sqs/sqs_transport.h"
#include "sinks/stdout/ndjson_sink.h"
#include "sinks/webhook/webhook_transport.h"
#include "support/cpp/fake_checkpoints.h"
#include "support/cpp/fake_nats.h"
#include "support/cpp/fake_sqs.h"
#include "support/cpp/fake_transport.h"
#include "support/cpp/mock_broker.h"
#include "support/cpp/scripted_ports.h"

#ifdef OUTRIDER_TESTS_RABBITMQ
#include "fault/rabbit_harness.h"
#endif

namespace outrider::test {
namespace {

using namespace std::chrono_literals;

// The mock cluster shows uncommitted records to every consumer; the end-to-end tests cover
// read_committed on a real broker.
class KafkaHarness final : public SinkHarness {
 public:
  explicit KafkaHarness(Delivery guarantee) {
    settings_.bootstrap_servers = broker_.bootstrap_servers();
    settings_.properties = {{"retry.backoff.ms", "10"}};
    settings_.delivery.guarantee = guarantee;
    settings_.delivery.transaction_ms = 20;
    broker_.create_topic(settings_.delivery.position_topic, 1);
    broker_.create_topic(kContractTopic, 2);
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override {
    loop_->wait(std::min(now().mono + 10ms, sink_->deadline().value_or(MonoTime::max())));
  }

  std::vector<SeenRecord> read() override {
    std::vector<SeenRecord> seen;
    for (const StoredRecord& record : read_topic(broker_.bootstrap_servers(), kContractTopic)) {
      seen.push_back({record.key.value(), record.value.value()});
    }
    return seen;
  }

  // SinkFault::busy needs nothing: the sink is busy while it looks a topic up.
  void set_fault(SinkFault fault) override {
    broker_.clear_errors(kProduceRequest);
    broker_.set_topic_error(kContractTopic, fault == SinkFault::forbidden_topic
                                                ? RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED
                                                : RD_KAFKA_RESP_ERR_NO_ERROR);
    if (fault == SinkFault::too_large) {
      broker_.push_errors(kProduceRequest, {RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE});
    } else if (fault == SinkFault::stalled) {
      broker_.push_errors(kProduceRequest,
                          std::vector(10'000, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS));
    }
  }

  void replace_process() override {
    sink_.reset();
    const auto settings = [this]() -> Result<ProducerSettings> { return settings_; };
    sink_ = KafkaProducerSink::create(*loop_, settings, [](LogLevel, std::string_view) {}).value();
  }

 private:
  MockBroker broker_;
  ProducerSettings settings_;
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::unique_ptr<KafkaProducerSink> sink_;
};

/// For sinks that wait for nothing real.
class SimulatedTimeHarness : public SinkHarness {
 public:
  Now now() const override { return now_; }
  void wait() override { now_.mono += 1ms; }

 private:
  Now now_{};
};

class StdoutHarness final : public SimulatedTimeHarness {
 public:
  ~StdoutHarness() override { std::fclose(file_); }

  EventSink& sink() override { return sink_; }
  CheckpointStore& store() override { return store_; }

  // Reads the descriptor, so that what the stream has only buffered does not count.
  std::vector<SeenRecord> read() override {
    std::string text(1 << 20, '\0');
    text.resize(static_cast<std::size_t>(pread(fileno(file_), text.data(), text.size(), 0)));
    std::istringstream lines(text);
    std::vector<SeenRecord> seen;
    for (std::string line; std::getline(lines, line);) {
      const JsonDom record = JsonDom::parse(line).value();
      seen.push_back({record["key"].text(), record["value"].text()});
    }
    return seen;
  }

 private:
  std::FILE* file_ = std::tmpfile();
  NdjsonSink sink_{file_};
  NoCheckpoints store_;
};

class ScriptedHarness final : public SimulatedTimeHarness {
 public:
  ScriptedHarness() { sink_.acknowledge_at_once = true; }

  EventSink& sink() override { return sink_; }
  CheckpointStore& store() override { return sink_; }

  std::vector<SeenRecord> read() override {
    std::vector<SeenRecord> seen;
    for (const auto& [key, value] : sink_.written) seen.push_back({key, value});
    return seen;
  }

  void set_fault(SinkFault fault) override {
    sink_.busy = fault == SinkFault::busy;
    sink_.refuse_key = fault == SinkFault::too_large ? "key-0" : "";
    sink_.produce_error.reset();
    if (fault == SinkFault::forbidden_topic) {
      sink_.produce_error = Error{ErrorKind::configuration, "not authorised", "", ""};
      sink_.produce_reason = RejectReason::not_authorised;
    }
  }

 private:
  testing::Trace trace_;
  testing::Failures failures_;
  testing::ScriptedSink sink_{trace_, failures_};
};

class SimulatorHarness final : public SimulatedTimeHarness {
 public:
  explicit SimulatorHarness(Delivery guarantee) {
    odds_.transactional = guarantee == Delivery::exactly_once;
    broker_.on_append = [this](const std::string& key, const std::string& value) {
      seen_.push_back({key, value});
    };
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return *sink_; }
  void wait() override {
    SimulatedTimeHarness::wait();
    sink_->exchange(now());
  }
  std::vector<SeenRecord> read() override { return seen_; }

  void set_fault(SinkFault fault) override {
    const auto until = [fault](SinkFault one) {
      return fault == one ? MonoTime::max() : MonoTime{};
    };
    odds_.busy = fault == SinkFault::busy ? 1 : 0;
    broker_.topic_down_until[kContractTopic] = until(SinkFault::forbidden_topic);
    broker_.down_until = until(SinkFault::stalled);
    invariants_.bad_row(std::to_string(kRejectedSequence), fault == SinkFault::too_large);
  }

  void replace_process() override { sink_.emplace(random_, broker_, odds_, invariants_); }

 private:
  std::mt19937_64 random_{1};
  sim::Broker broker_;
  sim::Odds odds_;
  sim::Invariants invariants_;
  std::vector<SeenRecord> seen_;
  std::optional<sim::FakeSink> sink_;
};

/// KeyedSink and the checkpoint table, on a broker that answers out of order.
class KeyedHarness final : public SimulatedTimeHarness {
 public:
  KeyedHarness() {
    broker_.latency_max_ms = 5;
    broker_.fate = [this](const Message&) {
      if (fault_ == SinkFault::stalled) return FakeBroker::Fate::put_off;
      return fault_ == SinkFault::too_large ? FakeBroker::Fate::too_large : FakeBroker::Fate::store;
    };
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }

  std::vector<SeenRecord> read() override {
    std::vector<SeenRecord> seen;
    for (const FakeBroker::Stored& each : broker_.log) seen.push_back({each.key, each.value});
    return seen;
  }

  void set_fault(SinkFault fault) override {
    fault_ = fault;
    table_.write_error = fault == SinkFault::stalled ? "53100" : "";
    broker_.admission = fault == SinkFault::busy ? ProduceStatus::busy : ProduceStatus::accepted;
    if (fault == SinkFault::forbidden_topic) {
      broker_.admission = tl::unexpected(
          Rejection{{ErrorKind::configuration, "forbidden", "", ""}, RejectReason::not_authorised});
    }
  }

  void replace_process() override {
    sink_.emplace(broker_.connect(),
                  make_checkpoint_table(
                      *loop_, PipelineConfig{}, {}, [](const SourceNote&) {}, server_.connector()));
  }

 private:
  SinkFault fault_ = SinkFault::none;
  FakeBroker broker_;
  FakePostgres server_;
  FakeCheckpointTable table_{server_};
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};

class SqsHarness final : public SinkHarness {
 public:
  SqsHarness() { replace_process(); }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override { pass_a_moment(*loop_, server_, *sink_); }

  std::vector<SeenRecord> read() override {
    std::vector<SeenRecord> seen;
    for (const JsonDom& entry : server_.stored) {
      seen.push_back({entry["MessageGroupId"].text(), entry["MessageBody"].text()});
    }
    return seen;
  }

  // SinkFault::busy needs nothing: the sink is busy while it tries a queue.
  void set_fault(SinkFault fault) override {
    server_.stalled = fault == SinkFault::stalled;
    table_.write_error = server_.stalled ? "53100" : "";
    server_.refuse = nullptr;
    if (fault == SinkFault::forbidden_topic) server_.refuse = refusing(403, "AccessDenied");
    server_.fail_entry = [fault](const JsonDom& entry) -> std::string {
      if (fault != SinkFault::too_large || entry["MessageBody"].text().size() < 100) return {};
      return R"("Code":"InvalidParameterValue","SenderFault":true,)"
             R"("Message":"Message must be shorter than 1024 bytes.")";
    };
  }

  void replace_process() override {
    sink_.emplace(
        make_sqs_transport(*loop_, loopback_section(server_)).value(),
        make_checkpoint_table(
            *loop_, PipelineConfig{}, {}, [](const SourceNote&) {}, database_.connector()));
  }

 private:
  FakeSqs server_;
  FakePostgres database_;
  FakeCheckpointTable table_{database_};
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};

/// The harness is the service too, with three threads that take batches.
class HandlerHarness final : public SinkHarness {
 public:
  explicit HandlerHarness(int batch_events_max) {
    config_.batch_events_max = batch_events_max;
    replace_process();
    for (std::thread& worker : workers_) worker = std::thread([this] { work(); });
  }
  ~HandlerHarness() override {
    set_fault(SinkFault::none);
    queue_.close();
    for (std::thread& worker : workers_) worker.join();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override { loop_->wait(now().mono + 1ms); }
  std::vector<SeenRecord> read() override {
    const std::lock_guard lock(mutex_);
    return seen_;
  }

  void set_fault(SinkFault fault) override {
    fault_ = fault;
    table_.write_error = fault == SinkFault::stalled ? "53100" : "";
  }
  bool asks_the_broker_first() const override { return false; }
  // A handler tells why only in words.
  RejectReason reason_for_size() const override { return RejectReason::other; }

  void replace_process() override {
    sink_.emplace(
        make_handler_transport(*loop_, queue_, "test", config_, [](auto, auto) {}).value(),
        make_checkpoint_table(
            *loop_, PipelineConfig{}, {}, [](const SourceNote&) {}, database_.connector()));
  }

 private:
  void work() {
    while (const auto loan = queue_.take()) queue_.answer(*loan, {handle(*loan->batch)});
  }

  HandlerAnswer::Kind handle(const HandlerBatch& batch) {
    if (fault_ == SinkFault::stalled) return HandlerAnswer::Kind::retry_later;
    const auto is_large = [](const MessagePtr& each) { return each->record.value->size() >= 100; };
    if (fault_ == SinkFault::too_large && std::ranges::any_of(batch.messages, is_large)) {
      return HandlerAnswer::Kind::rejected;
    }
    const std::lock_guard lock(mutex_);
    for (const MessagePtr& each : batch.messages) {
      seen_.push_back({std::string(*each->record.key), std::string(*each->record.value)});
    }
    return HandlerAnswer::Kind::done;
  }

  HandlerConfig config_;
  std::atomic<SinkFault> fault_ = SinkFault::none;
  std::mutex mutex_;
  std::vector<SeenRecord> seen_;
  HandlerQueue queue_;
  std::array<std::thread, 3> workers_;
  FakePostgres database_;
  FakeCheckpointTable table_{database_};
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};

/// The harness is the endpoint too.
class WebhookHarness final : public SinkHarness, private FakeHttp {
 public:
  explicit WebhookHarness(int batch_events_max) {
    config_.url.raw = endpoint() + "/${topic}";
    config_.timeout_ms = 120'000;
    config_.batch_events_max = batch_events_max;
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override { pass_a_moment(*loop_, *this, *sink_); }
  std::vector<SeenRecord> read() override { return seen_; }

  void set_fault(SinkFault fault) override {
    fault_ = fault;
    table_.write_error = fault == SinkFault::stalled ? "53100" : "";
  }

  // No record is refused for its topic or finds the sink busy, since the sink cannot ask first.
  bool asks_the_broker_first() const override { return false; }

  void replace_process() override {
    sink_.emplace(
        make_webhook_transport(*loop_, config_, resolve_secret).value(),
        make_checkpoint_table(
            *loop_, PipelineConfig{}, {}, [](const SourceNote&) {}, database_.connector()));
  }

 private:
  std::optional<Answer> answer(const std::string& head, const std::string& body) override {
    if (fault_ == SinkFault::stalled) return std::nullopt;
    std::vector<SeenRecord> events;
    if (config_.batch_events_max == 1) {
      events.push_back({header_in(head, "outrider-key"), body});
    } else {
      for (const JsonDom& each : JsonDom::parse(body).value().elements()) {
        const auto value = decode_base64(each["payload_base64"].text(), Base64::standard);
        events.push_back({each["key"].text(), value.value()});
      }
    }
    const auto is_large = [](const SeenRecord& each) { return each.value.size() >= 100; };
    if (fault_ == SinkFault::too_large && std::ranges::any_of(events, is_large)) return Answer{413};
    seen_.insert(seen_.end(), events.begin(), events.end());
    return Answer{};
  }

  WebhookConfig config_;
  SinkFault fault_ = SinkFault::none;
  std::vector<SeenRecord> seen_;
  FakePostgres database_;
  FakeCheckpointTable table_{database_};
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};

#ifdef OUTRIDER_TESTS_NATS
/// The harness is the stream too. Stalled, it gives the two answers that only look final.
class NatsHarness final : public SinkHarness, private FakeNats {
 public:
  NatsHarness() {
    config_.servers.raw = address();
    config_.timeout_ms = 120'000;
    replace_process();
  }

  EventSink& sink() override { return *sink_; }
  CheckpointStore& store() override { return sink_->checkpoints(); }
  Now now() const override { return SystemClock().now(); }
  void wait() override {
    serve();
    loop_->wait(earliest(now().mono + std::chrono::milliseconds(1), sink_->deadline()));
  }
  std::vector<SeenRecord> read() override { return seen_; }
  bool asks_the_broker_first() const override { return false; }

  void set_fault(SinkFault fault) override {
    fault_ = fault;
    table_.write_error = fault == SinkFault::stalled ? "53100" : "";
  }

  void replace_process() override {
    sink_.emplace(
        make_nats_transport(*loop_, config_).value(),
        make_checkpoint_table(
            *loop_, PipelineConfig{}, {}, [](const SourceNote&) {}, database_.connector()));
  }

 private:
  std::string answer(const std::string& head, const std::string& body) override {
    if (fault_ == SinkFault::stalled) {
      return ++refusals_ % 2 == 0 ? "429" : R"({"stream":"S","seq":0,"duplicate":true})";
    }
    if (fault_ == SinkFault::too_large && body.size() >= 100) {
      return R"({"error":{"err_code":10054}})";
    }
    const std::size_t key = head.find("\nkey: ") + 6;
    seen_.push_back({head.substr(key, head.find('\r', key) - key), body});
    return R"({"stream":"S","seq":1})";
  }

  NatsConfig config_;
  SinkFault fault_ = SinkFault::none;
  int refusals_ = 0;
  std::vector<SeenRecord> seen_;
  FakePostgres database_;
  FakeCheckpointTable table_{database_};
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::optional<KeyedSink> sink_;
};
#endif

template <typename Harness, auto... arguments>
std::unique_ptr<SinkHarness> make() {
  return std::make_unique<Harness>(arguments...);
}

constexpr SinkUnderTest kKafka{"Kafka", make<KafkaHarness, Delivery::at_least_once>};
constexpr SinkUnderTest kKafkaExact{"KafkaExactlyOnce", make<KafkaHarness, Delivery::exactly_once>};
constexpr SinkUnderTest kKeyed{"Keyed", make<KeyedHarness>};
constexpr SinkUnderTest kSqs{"Sqs", make<SqsHarness>};
constexpr SinkUnderTest kStdout{"Stdout", make<StdoutHarness>};
constexpr SinkUnderTest kScripted{"Scripted", make<ScriptedHarness>};
constexpr SinkUnderTest kSim{"Simulator", make<SimulatorHarness, Delivery::at_least_once>};
constexpr SinkUnderTest kSimExact{"SimulatorExactlyOnce",
                                  make<SimulatorHarness, Delivery::exactly_once>};

using ::testing::PrintToStringParamName;
using ::testing::Values;

INSTANTIATE_TEST_SUITE_P(Sinks, SinkContract,
                         Values(kKafka, kKafkaExact, kKeyed, kSqs, kStdout, kScripted, kSim,
                                kSimExact),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Sinks, RejectingSinkContract,
                         Values(kKafka, kKafkaExact, kKeyed, kSqs, kScripted, kSim, kSimExact),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Sinks, DurableSinkContract,
                         Values(kKafka, kKafkaExact, kKeyed, kSqs, kSim, kSimExact),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Sinks, TransactionalSinkContract, Values(kKafkaExact, kSimExact),
                         PrintToStringParamName());

constexpr SinkUnderTest kWebhook{"Webhook", make<WebhookHarness, 1>};
constexpr SinkUnderTest kBatches{"WebhookBatches", make<WebhookHarness, 4>};
INSTANTIATE_TEST_SUITE_P(Http, SinkContract, Values(kWebhook, kBatches), PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Http, RejectingSinkContract, Values(kWebhook, kBatches),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Http, DurableSinkContract, Values(kWebhook, kBatches),
                         PrintToStringParamName());

constexpr SinkUnderTest kHandler{"Handler", make<HandlerHarness, 1>};
constexpr SinkUnderTest kHandlerBatches{"HandlerBatches", make<HandlerHarness, 4>};
INSTANTIATE_TEST_SUITE_P(Service, SinkContract, Values(kHandler, kHandlerBatches),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Service, RejectingSinkContract, Values(kHandler, kHandlerBatches),
                         PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Service, DurableSinkContract, Values(kHandler, kHandlerBatches),
                         PrintToStringParamName());

#ifdef OUTRIDER_TESTS_NATS
constexpr SinkUnderTest kNats{"NATS", make<NatsHarness>};
INSTANTIATE_TEST_SUITE_P(Nats, SinkContract, Values(kNats), PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Nats, RejectingSinkContract, Values(kNats), PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Nats, DurableSinkContract, Values(kNats), PrintToStringParamName());
#endif

#ifdef OUTRIDER_TESTS_RABBITMQ
constexpr SinkUnderTest kRabbit{"RabbitMQ", make<RabbitHarness>};
INSTANTIATE_TEST_SUITE_P(Amqp, SinkContract, Values(kRabbit), PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Amqp, RejectingSinkContract, Values(kRabbit), PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(Amqp, DurableSinkContract, Values(kRabbit), PrintToStringParamName());
#endif

}  // namespace
}  // namespace outrider::test
