// Doctor checks 93 to 96: the servers, the stream of each subject, and what those streams promise.
#include "sinks/nats/doctor.h"

#include <poll.h>

#include <algorithm>
#include <map>

#include "base/json.h"
#include "base/text.h"
#include "sinks/nats/nats_link.h"
#include "sinks/nats/nats_message.h"

namespace outrider {
namespace {

/// Sends the request, or without one awaits the connection. Returns the body of the answer.
Result<std::string> ask_nats(NatsLink& link, MessagePtr request, const NatsConfig& config) {
  thread_local std::uint64_t ticket = 1;
  const std::string subject(request ? request->record.topic : "");
  if (request) link.send({{++ticket, std::move(request)}});
  for (pollfd wake{link.fd(), POLLIN, 0};
       poll(&wake, 1, static_cast<int>(2 * config.timeout_ms)) > 0;) {
    for (const NatsEvent& event : link.take()) {
      if (event.kind == NatsEvent::Kind::ended) return fail(link.explain(event));
      if (event.kind == NatsEvent::Kind::connected || event.ticket == ticket) return event.text;
      if (event.kind != NatsEvent::Kind::denied || subject.empty()) continue;
      return fail(ErrorKind::configuration, "the user may not ask", "let it publish to " + subject,
                  "NOT_PERMITTED");
    }
  }
  return fail(transient("NATS does not answer", "check that most of its servers run"));
}

/// Adds a finding. The gravest verdict stands, with the hints of all that have it.
void add_nats_finding(Outcome& outcome, Verdict verdict, const std::string& found,
                      const std::string& hint = {}) {
  if (outcome.verdict == Verdict::not_applicable) outcome = {};
  outcome.found += (outcome.found.empty() ? "" : "; ") + found;
  if (verdict > outcome.verdict) outcome = {verdict, outcome.found};
  std::string& note = outcome.fix.note;
  if (verdict == outcome.verdict && verdict != Verdict::pass && note.find(hint) == note.npos) {
    note = join({note, hint}, "; ");
  }
}

void judge_nats_stream(const std::string& name, const JsonDom& info, Outcome& kept,
                       Outcome& repeats) {
  const JsonDom config = info["config"];
  const auto number = [&config](const char* key) { return config[key].as_uint64().value_or(0); };
  const std::string before = kept.found;
  const auto warn_if = [&](bool found, const char* what, const char* hint) {
    if (found) add_nats_finding(kept, Verdict::warn, name + " " + what, hint);
  };
  if (config["no_ack"].is_true() || config["sealed"].is_true()) {
    add_nats_finding(kept, Verdict::fail, name + " is sealed or has no_ack",
                     "use a stream that acknowledges");
  }
  warn_if(config["storage"].text() == "memory", "is kept in memory", "use file storage");
  warn_if(config["persist_mode"].text() == "async", "acknowledges before it writes",
          "use the default persist_mode");
  warn_if(number("num_replicas") < 3, "has fewer than three replicas", "use three, on a cluster");
  warn_if(config["discard"].text() != "new" && number("max_msgs") + number("max_bytes") > 0,
          "drops unread messages when it is full", "set discard: new");
  warn_if(number("max_msgs_per_subject") > 0 && !config["discard_new_per_subject"].is_true(),
          "drops unread messages of a full subject", "set discard_new_per_subject");
  warn_if(number("max_age") > 0, "drops unread messages at max_age",
          "keep it above the longest outage of a consumer");
  warn_if(config["retention"].text() == "interest", "drops what no consumer is there for",
          "create the consumers first");
  if (kept.found == before) add_nats_finding(kept, Verdict::pass, name + " is replicated on disk");
  const std::uint64_t seconds = number("duplicate_window") / 1'000'000'000;
  add_nats_finding(
      repeats, seconds < 120 ? Verdict::warn : Verdict::pass,
      name + " drops an event that is repeated within " + std::to_string(seconds) + " s",
      "raise duplicate_window above the time from a crash to the next start");
}

/// Any user may ask for the statistics of its own account, unless its permissions forbid it.
JsonDom account_statistics(NatsLink& link, const NatsConfig& config) {
  const auto body = ask_nats(link, nats_request("$SYS.REQ.ACCOUNT.PING.STATZ"), config);
  return JsonDom::parse(body.value_or("")).value_or(JsonDom());
}

/// A cluster of 2.9 has given an acknowledged sequence number to a second event after a fault.
void judge_nats_version(NatsLink& link, const NatsConfig& config, Outcome& kept) {
  const JsonDom answer = account_statistics(link, config);
  const std::string version(answer["server"]["ver"].text());
  if (!version.starts_with("2.9.")) return;
  add_nats_finding(kept, Verdict::warn,
                   "a cluster of NATS " + version + " may lose acknowledged events when nodes fail",
                   "upgrade the servers to a current release");
}

bool has_leaf_link(NatsLink& link, const NatsConfig& config) {
  const JsonDom answer = account_statistics(link, config);
  return std::ranges::any_of(
      answer["data"]["account_statz"].elements(),
      [](const JsonDom& account) { return account["leafnodes"].as_uint64().value_or(0) > 0; });
}

std::unique_ptr<NatsLink> reach_nats(const NatsAccess& access, Outcome& outcome) {
  std::unique_ptr<NatsLink> reached;
  for (const std::string& address : access.addresses) {
    auto link = std::make_unique<NatsLink>(access, NatsServer{address});
    if (const auto connected = ask_nats(*link, nullptr, access.config); !connected) {
      add_nats_finding(outcome, Verdict::warn, connected.error().message, connected.error().hint);
      continue;
    }
    add_nats_finding(outcome, Verdict::pass, address + " takes the login");
    reached = std::move(link);
  }
  if (!reached) outcome.verdict = Verdict::fail;
  return reached;
}

}  // namespace

std::vector<Check> list_nats_checks() {
  return {{93, "NATS", "servers reachable", {}},
          {94, "NATS", "streams", {}},
          {95, "NATS", "durability", {}},
          {96, "NATS", "duplicate window", {}}};
}

std::vector<Check> run_nats_checks(const SinkQuestion& question) {
  std::vector<Check> checks = list_nats_checks();
  for (Check& check : checks)
    check.outcome = skipped("not checked: no stream is known (checks 93 and 94)");
  const Result<NatsAccess> access = NatsAccess::of(question.pipeline.nats);
  if (!access) checks[0].outcome = failed_with_hint(access.error());
  const std::unique_ptr<NatsLink> link = access ? reach_nats(*access, checks[0].outcome) : nullptr;
  Outcome& streams = checks[1].outcome;
  streams.found = link ? "no subject is known: name them with --topic"
                       : "not checked: no server was reached (check 93)";
  if (!link) return checks;
  std::map<std::string, std::vector<std::string>> subjects_of;
  for (const std::string& subject : question.all_topics()) {
    Result<std::string> name = fail(ErrorKind::poison, "it is not a subject", kNatsSubjectHint);
    if (is_nats_subject(subject)) {
      name = ask_nats(*link, nats_stream_lookup(access->config.domain, subject), access->config);
      if (name) name = read_nats_stream_name(*name);
    }
    if (name && !name->empty()) {
      subjects_of[*name].push_back(subject);
      continue;
    }
    const Error error = name ? no_nats_stream(subject) : prefixed(subject + ": ", name.error());
    if ((name || error.code == "NO_JETSTREAM") && access->config.domain.empty() &&
        has_leaf_link(*link, access->config)) {
      add_nats_finding(streams, Verdict::warn,
                       subject +
                           " has no stream on this server, but may have one beyond its link to a "
                           "leaf node or hub",
                       "to check it, set nats.domain to the JetStream domain of the streams");
      continue;
    }
    add_nats_finding(streams, error.code == "NOT_PERMITTED" ? Verdict::warn : Verdict::fail,
                     error.message, error.hint);
  }
  bool has_replicas = false;
  for (const auto& [name, subjects] : subjects_of) {
    add_nats_finding(streams, Verdict::pass, name + " stores " + join(subjects, ", "));
    const std::string subject = nats_api_subject(access->config.domain, "STREAM.INFO." + name);
    const Result<std::string> body = ask_nats(*link, nats_request(subject), access->config);
    const JsonDom info = JsonDom::parse(body.value_or("")).value_or(JsonDom());
    if (info.has("config")) {
      judge_nats_stream(name, info, checks[2].outcome, checks[3].outcome);
      has_replicas |= info["config"]["num_replicas"].as_uint64().value_or(0) > 1;
    } else {
      add_nats_finding(checks[2].outcome, Verdict::warn,
                       "the settings of " + name + " cannot be read",
                       body ? "check that it has a leader" : body.error().hint);
    }
  }
  if (has_replicas) judge_nats_version(*link, access->config, checks[2].outcome);
  return checks;
}

}  // namespace outrider
