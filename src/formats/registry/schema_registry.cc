#include "formats/registry/schema_registry.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kRetryFirst{100};
constexpr unsigned kRetryDoublingsMax = 5;
/// How long the registry's rejection of a schema is cached: long enough to avoid a request per row,
/// but short enough to expire before an operator fixes the subject and retries the dead letters.
constexpr std::chrono::seconds kRefusalMemory{1};
constexpr std::chrono::seconds kSlowReply{2};

Result<> check_question(const SchemaQuestion& question) {
  const std::string_view subject = question.subject;
  // Reject subjects such as "." and "..", which would act as relative segments in the URL path.
  if (subject.find_first_not_of('.') == std::string_view::npos ||
      subject.find('\0') != std::string_view::npos ||
      subject.size() > SchemaRegistry::kSubjectBytesMax) {
    return fail(ErrorKind::poison, "the subject's name is empty, too long or no name",
                "correct the value that the subject is made from", "NO_SUBJECT");
  }
  if (question.text.size() > SchemaRegistry::kSchemaBytesMax) {
    return fail(ErrorKind::poison, "the schema is larger than 1 MiB",
                "send the payload as text: set table.expand.json.payload=false", "SCHEMA_INVALID");
  }
  return {};
}

}  // namespace

Result<std::uint32_t> SchemaRegistry::id_of(const SchemaQuestion& question) {
  OUTRIDER_TRY(check_question(question));
  key_ = {static_cast<char>(question.kind), static_cast<char>(question.normalize)};
  key_.append(question.subject).append(1, '\0').append(question.text);
  const Entry& entry = entry_of(key_);
  if (now_ >= entry.ask_at && !call_) ask(question);
  if (entry.id) return *entry.id;
  if (now_ >= entry.ask_at) return fail(pending(entry));
  wake_at_ = earliest(wake_at_, entry.ask_at);
  return fail(entry.fault);
}

SchemaRegistry::Entry& SchemaRegistry::entry_of(const std::string& key) {
  if (const auto found = entries_.find(key); found != entries_.end()) return found->second;
  if (entries_.size() >= kEntriesMax || bytes_ + key.size() > kCacheBytesMax) make_room();
  bytes_ += key.size();
  return entries_[key];
}

// Refusals go first: rows can cause any number of them, and the ids carry rows through an outage.
void SchemaRegistry::make_room() {
  std::erase_if(entries_, [](const auto& entry) { return !entry.second.id; });
  bytes_ = 0;
  for (const auto& entry : entries_) bytes_ += entry.first.size();
  if (entries_.size() > kEntriesMax / 2 || bytes_ > kCacheBytesMax / 2) {
    entries_.clear();
    bytes_ = 0;
  }
}

void SchemaRegistry::ask(SchemaQuestion question) {
  using Kind = SchemaQuestion::Kind;
  asked_ = {.key = key_,
            .subject = std::string(question.subject),
            .type = std::string(question.type),
            .expires = question.kind == Kind::version && question.text == "latest",
            .may_be_new = options_.read_only && question.kind == Kind::register_schema};
  if (asked_.may_be_new) question.kind = Kind::look_up;
  Result<RegistryTransport> transport = options_.connect();
  if (!transport) {
    const Error& error = transport.error();
    settle(fail(ErrorKind::transient, "schema registry: " + error.message, error.hint,
                "REGISTRY_SETTINGS"));
    return;
  }
  RegistryRequest request = registry_request(question);
  request.server = server_;
  call_.emplace([send = std::move(*transport), sent = std::move(request)] { return send(sent); },
                now_);
}

Error SchemaRegistry::pending(const Entry& entry) const {
  // While a request is recent or is a retry, return an error without a message, so that any earlier
  // failure, which is more informative, remains the reported reason why the row waits.
  if (entry.failures > 0 || now_ - call_->begun_at() < kSlowReply) return {};
  return {ErrorKind::transient, "the schema registry has not answered yet", {}, {}};
}

void SchemaRegistry::drive(MonoTime now) {
  now_ = now;
  if (wake_at_ && now >= *wake_at_) wake_at_.reset();
  const std::optional<RegistryReply> reply = call_ ? call_->poll(now) : std::nullopt;
  if (!reply) return;
  call_.reset();
  server_ = reply->server;
  settle(read_registry_reply(*reply, asked_.subject, asked_.type));
}

void SchemaRegistry::settle(Result<std::uint32_t> answer) {
  Entry& entry = entry_of(asked_.key);
  const bool missing = !answer && answer.error().code == kSchemaNotRegistered;
  if (answer || (missing && asked_.may_be_new)) {
    entry = {.id = answer.value_or(0U),
             .fault = {},
             .ask_at = asked_.expires ? now_ + options_.latest_ttl : MonoTime::max()};
    return;
  }
  entry.fault = std::move(answer).error();
  if (missing && options_.waits_for_schemas) entry.fault.kind = ErrorKind::transient;
  if (entry.fault.kind == ErrorKind::poison) {
    entry.ask_at = now_ + kRefusalMemory;
  } else {
    entry.ask_at = now_ + kRetryFirst * (1U << std::min(entry.failures++, kRetryDoublingsMax));
  }
}

std::optional<MonoTime> SchemaRegistry::deadline() const {
  return call_ ? earliest(wake_at_, call_->deadline()) : wake_at_;
}

}  // namespace outrider
