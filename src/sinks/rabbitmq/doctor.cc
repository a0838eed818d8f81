// Checks 70 to 74 of `outrider doctor` cover RabbitMQ's hosts, exchanges, permissions and alarms.
#include "sinks/rabbitmq/doctor.h"

#include <poll.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "base/text.h"
#include "config/secrets.h"
#include "sinks/rabbitmq/exchange_catalog.h"
#include "sinks/rabbitmq/message_form.h"
#include "sinks/rabbitmq/rabbit_socket.h"

namespace outrider {
namespace {

constexpr int kProbePollMs = 50;
constexpr std::chrono::milliseconds kRabbitProbeTimeout{10'000};

struct RabbitFacts {
  struct Host {
    std::string address;
    std::string version;
    std::optional<Error> fault;
    bool by_certificate = false;
  };
  struct Exchange {
    std::string name;
    std::optional<Error> fault;  ///< Why a publish failed, such as NOT_FOUND or ACCESS_REFUSED.
  };

  RabbitMqConfig config;
  std::optional<Error> settings_fault;
  std::vector<Host> hosts;
  std::string username;
  /// The probe result for each exchange that rabbitmq.exchange expands to for the known topics.
  std::vector<Exchange> exchanges;
  std::optional<std::string> alarm;
};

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

RabbitFacts probe_rabbitmq(const PipelineConfig& pipeline, const std::vector<std::string>& topics) {
  RabbitFacts facts;
  facts.config = pipeline.rabbitmq;
  Result<MessageForm> form = MessageForm::make(pipeline);
  Result<RabbitAccess> access = rabbit_access(pipeline, resolve_secret);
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

constexpr char kNoRabbit[] = "not checked: no broker was reached (check 70)";
constexpr char kNoExchange[] = "no exchange is known: name the topics with --topic";

bool rabbit_reached(const RabbitFacts& in) {
  return std::ranges::any_of(in.hosts, [](const auto& host) { return !host.fault; });
}

/// Appends an error to a doctor check's outcome, keeping the highest severity and the first hint.
void add_rabbit_fault(Outcome& outcome, Verdict verdict, const Error& fault) {
  if (outcome.verdict != Verdict::fail) outcome.verdict = verdict;
  outcome.found += (outcome.found.empty() ? "" : "; ") + fault.message;
  if (outcome.fix.note.empty()) outcome.fix.note = fault.hint;
}

Outcome rabbit_hosts(const RabbitFacts& in) {
  if (in.settings_fault) return failed_with_hint(*in.settings_fault);
  Outcome outcome;
  for (const RabbitFacts::Host& host : in.hosts) {
    if (!host.fault) continue;
    add_rabbit_fault(outcome, rabbit_reached(in) ? Verdict::warn : Verdict::fail, *host.fault);
  }
  if (outcome.verdict != Verdict::pass) return outcome;
  const RabbitMqConfig& config = in.config;
  if (config.tls && !config.tls_verify) {
    return {Verdict::warn,
            "the broker's certificate is not checked, so whoever answers gets the password",
            {FixKind::config, "rabbitmq.tls_verify: true", "name its authority in ca_file"}};
  }
  const auto words = [](const auto& host) { return host.address + " (" + host.version + ")"; };
  const bool by_certificate = std::ranges::all_of(in.hosts, &RabbitFacts::Host::by_certificate);
  return passed(join(in.hosts, ", ", words) +
                (by_certificate ? ", by client certificate" : ", as " + in.username) +
                (config.tls ? ", with TLS" : ", without TLS"));
}

/// Implements two checks of the exchanges. With `permissions` it reports ACCESS_REFUSED errors;
/// without, it reports all other errors, such as a missing exchange, and leaves out the exchanges
/// that refused access.
Outcome judge_exchanges(const RabbitFacts& in, bool permissions) {
  if (!rabbit_reached(in)) return skipped(kNoRabbit);
  if (in.alarm) return skipped("not checked: the broker has an alarm (check 73)");
  if (in.exchanges.empty()) return skipped(kNoExchange);
  Outcome outcome;
  std::vector<std::string> sound;
  for (const RabbitFacts::Exchange& exchange : in.exchanges) {
    if (!exchange.fault) {
      sound.push_back(exchange.name.empty() ? "the default exchange" : exchange.name);
    } else if ((exchange.fault->code == "ACCESS_REFUSED") == permissions) {
      add_rabbit_fault(outcome, Verdict::fail, *exchange.fault);
    }
  }
  if (outcome.verdict != Verdict::pass) return outcome;
  if (sound.empty())
    return skipped(permissions ? "no exchange exists (check 71)" : "refused (check 72)");
  return passed(permissions ? "may write to " + join(sound, ", ") + "; nothing was written"
                            : "there: " + join(sound, ", "));
}

Outcome rabbit_exchanges(const RabbitFacts& in) { return judge_exchanges(in, false); }
Outcome rabbit_permissions(const RabbitFacts& in) { return judge_exchanges(in, true); }

Outcome rabbit_alarms(const RabbitFacts& in) {
  if (!rabbit_reached(in)) return skipped(kNoRabbit);
  if (in.alarm) {
    return {Verdict::fail,
            "the broker blocks publishers: " + *in.alarm,
            {FixKind::shell, "rabbitmq-diagnostics alarms", "free memory or disk on that node"}};
  }
  if (in.exchanges.empty()) return skipped(kNoExchange);
  return passed("the broker does not block publishers");
}

Outcome rabbit_queues(const RabbitFacts& in) {
  Outcome outcome = skipped(
      "not asked: AMQP shows a publisher no queues. Each has to be a quorum queue and, if its "
      "length is limited, have overflow reject-publish");
  outcome.fix = {FixKind::shell,
                 "rabbitmqctl list_queues --vhost " + shell_word(in.config.vhost) +
                     " name type arguments effective_policy_definition",
                 {}};
  return outcome;
}

constexpr char kRabbitGroup[] = "RabbitMQ";

constexpr SinkCheck<RabbitFacts> kRabbitRows[] = {
    {70, kRabbitGroup, "brokers reachable", rabbit_hosts},
    {71, kRabbitGroup, "exchanges", rabbit_exchanges},
    {72, kRabbitGroup, "right to write", rabbit_permissions},
    {73, kRabbitGroup, "alarms", rabbit_alarms},
    {74, kRabbitGroup, "queues", rabbit_queues},
};

}  // namespace

std::vector<Check> list_rabbitmq_checks() { return list_checks<RabbitFacts>(kRabbitRows); }

std::vector<Check> run_rabbitmq_checks(const SinkQuestion& question) {
  const RabbitFacts facts = probe_rabbitmq(question.pipeline, question.all_topics());
  return evaluate_checks<RabbitFacts>(kRabbitRows, facts);
}

}  // namespace outrider
