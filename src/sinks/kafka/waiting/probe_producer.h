// ProbeProducer sends single records to topics that have refused a batch.
//
// A refusal ends an idempotent producer under the gapless guarantee, so it must not happen on the
// one that carries the other topics. This one has the same settings, and lives for one round: it is
// made off the loop when a probe is due, and is destroyed once all its probes are answered. The
// caller keeps to one probe for each topic. Its queue is polled. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/loop/polled_call.h"
#include "core/ports/sink.h"
#include "sinks/kafka/batches/producer_pool.h"
#include "sinks/kafka/client/instance.h"

namespace outrider {

class ProbeProducer {
 public:
  /// After this time a round gives up the probes that librdkafka keeps retrying or cannot send.
  static constexpr std::chrono::seconds kRoundMax{10};

  struct Answer {
    enum class Outcome : std::uint8_t {
      stored,
      refused,       ///< A broker has answered with `code`.
      interrupted,   ///< Another probe has ended the producer first.
      inconclusive,  ///< The round is over, and no broker has either stored or refused the record.
    };
    std::string topic;
    Outcome outcome = Outcome::inconclusive;
    rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
    BrokerPlace place = {};
    double latency_s = 0;
  };

  ProbeProducer() = default;
  ~ProbeProducer() { end_round(); }
  ProbeProducer(const ProbeProducer&) = delete;
  ProbeProducer& operator=(const ProbeProducer&) = delete;

  /// Begins a round if there is none. Returns true if send() may be called now.
  Result<bool> prepare(const std::function<Result<ProducerPool::Recipe>()>& recipe, MonoTime now);
  /// Returns null if an answer will follow.
  ErrorHandle send(const Record& record, std::int32_t partition);
  /// Returns the next answer. A record counts as stored only in the cluster of the producer `main`.
  std::optional<Answer> next_answer(rd_kafka_t* main, MonoTime now);

  bool has_probes() const { return probes_ > 0; }
  /// Takes back the probes that are not part of a request under way.
  void purge_unsent() const;
  /// Drops all probes. No answer follows.
  void end_round();
  std::optional<MonoTime> deadline(MonoTime now) const;

 private:
  Answer answer_of(EventHandle event, rd_kafka_t* main, MonoTime now);

  std::optional<BlockingCall<Result<std::unique_ptr<ClientInstance>>>> making_;
  std::unique_ptr<ClientInstance> instance_;
  std::size_t probes_ = 0;
  bool takes_probes_ = true;
  MonoTime round_ends_{};
};

}  // namespace outrider
