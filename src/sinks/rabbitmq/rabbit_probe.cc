#include "sinks/rabbitmq/rabbit_probe.h"

#include <poll.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "sinks/rabbitmq/exchange_catalog.h"
#include "sinks/rabbitmq/message_form.h"
#include "sinks/rabbitmq/rabbit_socket.h"

namespace outrider {
namespace {

constexpr int kProbePollMs = 50;

class ProbeSession {
 public:
  ProbeSession(std::unique_ptr<RabbitSocket> socket, const RabbitAccess& access)
      : socket_(std::move(socket)),
        connection_(access.login, SystemClock().now().mono),
        timeout_(access.config.connect_timeout_ms) {}

  ~ProbeSession() {
    connection_.queue_close();
    static_cast<void>(socket_->write(connection_.output()));
  }
  ProbeSession(const ProbeSession&) = delete;
  ProbeSession& operator=(const ProbeSession&) = delete;

  const AmqpConnection& connection() const { return connection_; }

  Result<> log_in() {
    OUTRIDER_TRY(run_until([&] { return connection_.is_open(); }));
    exchanges_.use(&connection_);
    return {};
  }

  /// Tests whether the exchange is writable. The result is meaningless if the broker blocks
  /// publishers because of a memory or disk alarm. RabbitMQ's topic permissions depend on the
  /// routing key, so their refusal of a `made_up` one proves nothing and is ignored.
  Result<> try_exchange(const std::string& exchange, const std::string& routing_key, bool made_up) {
    exchanges_.forget_all();
    ProduceResult answer;
    OUTRIDER_TRY(run_until([&] {
      answer = exchanges_.check(exchange, routing_key, SystemClock().now().mono);
      return answer != ProduceStatus::busy || connection_.alarm();
    }));
    if (!answer && !(made_up && answer.error().scope == FaultScope::route)) {
      return fail(answer.error());
    }
    return {};
  }

 private:
  Result<> run_until(const std::function<bool()>& done) {
    const MonoTime end = SystemClock().now().mono + timeout_;
    while (!done()) {
      const MonoTime now = SystemClock().now().mono;
      if (now >= end) {
        return fail(ErrorKind::transient, "no answer came",
                    "check that rabbitmq.hosts and rabbitmq.tls match the broker's listener");
      }
      OUTRIDER_TRY(const std::string_view bytes, socket_->read());
      OUTRIDER_TRY(connection_.receive(
          bytes, now, [&](const AmqpFrame& frame) { return exchanges_.take(frame, now); }));
      OUTRIDER_TRY(socket_->write(connection_.output()));
      pollfd watched = {socket_->fd(), POLLIN, 0};
      if (bytes.empty()) poll(&watched, 1, kProbePollMs);
    }
    return {};
  }

  std::unique_ptr<RabbitSocket> socket_;
  AmqpConnection connection_;
  std::chrono::milliseconds timeout_;
  ExchangeCatalog exchanges_;
};

void probe_exchanges(ProbeSession& session, MessageForm& form, std::vector<std::string> topics,
                     RabbitFacts& facts) {
  if (form.exchange_template().varies_by_row()) return;
  if (topics.empty() && !form.exchange_template().names_topic()) topics.emplace_back();
  for (const std::string& topic : topics) {
    Record record;
    record.topic = topic;
    if (!form.take(record, session.connection().frame_bytes_max())) continue;
    const bool made_up = topic.empty() || form.routing_key_template().varies_by_row();
    const Result<> tried = session.try_exchange(form.exchange(), form.routing_key(), made_up);
    facts.alarm = session.connection().alarm();
    if (facts.alarm) return;
    auto known = std::ranges::find(facts.exchanges, form.exchange(), &RabbitFacts::Exchange::name);
    if (known == facts.exchanges.end())
      known = facts.exchanges.insert(known, {form.exchange(), {}});
    if (tried) continue;
    known->fault = tried.error();
    if (tried.error().kind == ErrorKind::transient) return;
  }
}

}  // namespace

RabbitFacts probe_rabbitmq(const PipelineConfig& pipeline, const RabbitSecrets& resolve,
                           const std::vector<std::string>& topics) {
  RabbitFacts facts;
  Result<MessageForm> form = MessageForm::make(pipeline);
  Result<RabbitAccess> access = rabbit_access(pipeline, resolve);
  if (!form || !access) {
    facts.settings_fault = form ? access.error() : form.error();
    return facts;
  }
  facts.username = access->login.username;
  access->login.heartbeat = {};
  access->config.connect_timeout_ms =
      std::min<std::int64_t>(access->config.connect_timeout_ms, kRabbitProbeTimeout.count());
  bool asked = false;
  for (const std::string& address : access->addresses) {
    RabbitFacts::Host& host = facts.hosts.emplace_back();
    host.address = address;
    auto socket = RabbitSocket::connect(address, *access);
    if (!socket) {
      host.fault = at_rabbit_address(address, std::move(socket).error());
      continue;
    }
    ProbeSession session(std::move(*socket), *access);
    if (auto entered = session.log_in(); !entered) {
      host.fault = at_rabbit_address(address, std::move(entered).error());
      continue;
    }
    host.version = session.connection().server_version();
    host.by_certificate = session.connection().logs_in_by_certificate();
    if (!std::exchange(asked, true)) probe_exchanges(session, *form, topics, facts);
  }
  return facts;
}

}  // namespace outrider
