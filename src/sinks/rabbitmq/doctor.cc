// Checks 70 to 74 of `outrider doctor` cover RabbitMQ's hosts, exchanges, permissions and alarms.
#include "sinks/rabbitmq/doctor.h"

#include <algorithm>
#include <array>

#include "outrider/base/text.h"
#include "outrider/config/secrets.h"

namespace outrider {
namespace {

constexpr char kNoRabbit[] = "not checked: no broker was reached (check 70)";
constexpr char kNoExchange[] = "no exchange is known: name the topics with --topic";

bool rabbit_reached(const RabbitDoctorInput& in) {
  return std::ranges::any_of(in.rabbitmq.hosts, [](const auto& host) { return !host.fault; });
}

/// Appends an error to a doctor check's outcome, keeping the highest severity and the first hint.
void add_rabbit_fault(Outcome& outcome, Verdict verdict, const Error& fault) {
  if (outcome.verdict != Verdict::fail) outcome.verdict = verdict;
  outcome.found += (outcome.found.empty() ? "" : "; ") + fault.message;
  if (outcome.fix.note.empty()) outcome.fix.note = fault.hint;
}

Outcome rabbit_hosts(const RabbitDoctorInput& in) {
  if (in.rabbitmq.settings_fault) return failed_with_hint(*in.rabbitmq.settings_fault);
  Outcome outcome;
  for (const RabbitFacts::Host& host : in.rabbitmq.hosts) {
    if (!host.fault) continue;
    add_rabbit_fault(outcome, rabbit_reached(in) ? Verdict::warn : Verdict::fail, *host.fault);
  }
  if (outcome.verdict != Verdict::pass) return outcome;
  const RabbitMqConfig& config = in.pipeline.rabbitmq;
  if (config.tls && !config.tls_verify) {
    return {Verdict::warn,
            "the broker's certificate is not checked, so whoever answers gets the password",
            {FixKind::config, "rabbitmq.tls_verify: true", "name its authority in ca_file"}};
  }
  const auto words = [](const auto& host) { return host.address + " (" + host.version + ")"; };
  const bool by_certificate =
      std::ranges::all_of(in.rabbitmq.hosts, &RabbitFacts::Host::by_certificate);
  return passed(join(in.rabbitmq.hosts, ", ", words) +
                (by_certificate ? ", by client certificate" : ", as " + in.rabbitmq.username) +
                (config.tls ? ", with TLS" : ", without TLS"));
}

/// Implements two checks of the exchanges. With `permissions` it reports ACCESS_REFUSED errors;
/// without, it reports all other errors, such as a missing exchange, and leaves out the exchanges
/// that refused access.
Outcome judge_exchanges(const RabbitDoctorInput& in, bool permissions) {
  if (!rabbit_reached(in)) return skipped(kNoRabbit);
  if (in.rabbitmq.alarm) return skipped("not checked: the broker has an alarm (check 73)");
  if (in.rabbitmq.exchanges.empty()) return skipped(kNoExchange);
  Outcome outcome;
  std::vector<std::string> sound;
  for (const RabbitFacts::Exchange& exchange : in.rabbitmq.exchanges) {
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

Outcome rabbit_exchanges(const RabbitDoctorInput& in) { return judge_exchanges(in, false); }
Outcome rabbit_permissions(const RabbitDoctorInput& in) { return judge_exchanges(in, true); }

Outcome rabbit_alarms(const RabbitDoctorInput& in) {
  if (!rabbit_reached(in)) return skipped(kNoRabbit);
  if (in.rabbitmq.alarm) {
    return {Verdict::fail,
            "the broker blocks publishers: " + *in.rabbitmq.alarm,
            {FixKind::shell, "rabbitmq-diagnostics alarms", "free memory or disk on that node"}};
  }
  if (in.rabbitmq.exchanges.empty()) return skipped(kNoExchange);
  return passed("the broker does not block publishers");
}

Outcome rabbit_queues(const RabbitDoctorInput& in) {
  Outcome outcome = skipped(
      "not asked: AMQP shows a publisher no queues. Each has to be a quorum queue and, if its "
      "length is limited, have overflow reject-publish");
  outcome.fix = {FixKind::shell,
                 "rabbitmqctl list_queues --vhost " + shell_word(in.pipeline.rabbitmq.vhost) +
                     " name type arguments effective_policy_definition",
                 {}};
  return outcome;
}

constexpr char kRabbitGroup[] = "RabbitMQ";

constexpr std::array kRabbitRows = {
    RabbitCheck{70, kRabbitGroup, "brokers reachable", rabbit_hosts},
    RabbitCheck{71, kRabbitGroup, "exchanges", rabbit_exchanges},
    RabbitCheck{72, kRabbitGroup, "right to write", rabbit_permissions},
    RabbitCheck{73, kRabbitGroup, "alarms", rabbit_alarms},
    RabbitCheck{74, kRabbitGroup, "queues", rabbit_queues},
};

}  // namespace

std::span<const RabbitCheck> rabbitmq_checks() { return kRabbitRows; }

RabbitDoctorInput read_rabbitmq(const SinkQuestion& question) {
  return {question.pipeline,
          probe_rabbitmq(question.pipeline, resolve_secret, question.all_topics())};
}

}  // namespace outrider
