#include "service/spans/span_exporter.h"

#include <algorithm>
#include <array>
#include <random>
#include <span>
#include <utility>

#include "base/net/curl_setup.h"
#include "service/spans/otlp_messages.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kFirstPause{500};
constexpr std::chrono::milliseconds kLongestPause{5'000};
constexpr std::chrono::seconds kRetryAfterMax{60};
constexpr std::chrono::minutes kWarningInterval{1};
constexpr std::size_t kAnswerBytesMax = std::size_t{64} << 10U;

bool is_success(const HttpReply& reply) { return reply.status >= 200 && reply.status < 300; }

/// OTLP allows a retry only without an answer, and after these statuses.
bool is_retryable(const HttpReply& reply) {
  constexpr long kStatuses[] = {0, 408, 429, 502, 503, 504};
  return std::ranges::count(kStatuses, reply.status) > 0;
}

/// The last seven bytes of a trace's id are random, so every process makes the same choice by them.
bool is_within_ratio(const std::array<char, 16>& trace_id, double ratio) {
  constexpr std::size_t kRandomBytes = 7;
  constexpr std::uint64_t kValues = std::uint64_t{1} << (8 * kRandomBytes);
  std::uint64_t random = 0;
  for (const char byte : std::span(trace_id).last(kRandomBytes)) {
    random = random << 8U | static_cast<unsigned char>(byte);
  }
  return random >= kValues - static_cast<std::uint64_t>(ratio * static_cast<double>(kValues));
}

/// An answer's body is left out, because it may repeat a header.
std::string failure_of(const HttpReply& reply) {
  if (reply.status != 0) return "it answered with HTTP status " + std::to_string(reply.status);
  return reply.network_failure.empty() ? reply.body : std::string(reply.network_failure);
}

const char* remedy_for(const HttpReply& reply) {
  if (reply.untrusted) return "name the collector's authority in OTEL_EXPORTER_OTLP_CERTIFICATE";
  if (reply.bad_certificate) {
    return "check OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY";
  }
  if (reply.status == 401 || reply.status == 403) {
    return "check the credentials in OTEL_EXPORTER_OTLP_HEADERS";
  }
  if (reply.status == 413) return "lower OTEL_BSP_MAX_EXPORT_BATCH_SIZE";
  return "check that the collector runs and takes OTLP over HTTP there, usually at port 4318 and "
         "the path /v1/traces";
}

}  // namespace

Result<std::unique_ptr<SpanExporter>> SpanExporter::create(EventLoop& loop, Log& log,
                                                           const Clock& clock,
                                                           const SpansConfig& config) {
  OUTRIDER_TRY(ExportChoice choice, choose_export(config, process_variable));
  for (const std::string& warning : choice.warnings) log.write(LogLevel::warn, warning);
  if (!choice.settings) return nullptr;
  OUTRIDER_TRY(start_curl());
  log.write(LogLevel::info, "spans are on", {{"collector", choice.settings->origin}});
  return std::make_unique<SpanExporter>(loop, log, clock, std::move(*choice.settings));
}

SpanExporter::SpanExporter(EventLoop& loop, Log& log, const Clock& clock, ExportSettings settings)
    : loop_(loop),
      log_(log),
      clock_(clock),
      settings_(std::move(settings)),
      queue_(settings_),
      client_(loop, kRequestsMax),
      backoff_(kFirstPause, kLongestPause, std::random_device{}()),
      now_(clock.now()) {}

void SpanExporter::add(const SpanOrigin& origin, const Span& span) {
  if (is_within_ratio(span.own_trace_id.value_or(span.context.trace_id),
                      span.own_trace_id ? settings_.root_ratio : settings_.child_ratio)) {
    queue_.add(origin, span, now_.mono);
  }
}

void SpanExporter::drive(Now now) {
  now_ = now;
  for (const HttpClient::Ended& ended : client_.drive()) on_reply(ended.number, ended.reply);
  give_up_overdue();
  while (next_send().value_or(MonoTime::max()) <= now.mono) send_next();
  if (std::exchange(reported_overflow_, counts().queue_full) != counts().queue_full) {
    warn("the queue of spans is full, so new ones are dropped",
         "make the collector faster, sample fewer traces, or raise OTEL_BSP_MAX_QUEUE_SIZE");
  }
}

std::optional<MonoTime> SpanExporter::deadline() const {
  std::optional<MonoTime> due = earliest(client_.deadline(), next_send());
  return requests_.empty() ? due : earliest(due, requests_.begin()->second.give_up_at);
}

/// When another request may start; nothing if that depends on an answer or a new span.
std::optional<MonoTime> SpanExporter::next_send() const {
  const auto in_flight = static_cast<std::size_t>(
      std::ranges::count_if(requests_, [](const auto& each) { return each.second.in_flight; }));
  if (in_flight >= (backoff_.failures() > 0 ? 1 : kRequestsMax)) return std::nullopt;
  if (in_flight < requests_.size()) return paused_until_;
  const std::optional<MonoTime> due = queue_.due();
  if (!due) return std::nullopt;
  return is_flushing_ ? paused_until_ : std::max(*due, paused_until_);
}

/// Repeats the oldest request that has failed, or else makes one of the oldest batch.
void SpanExporter::send_next() {
  auto next =
      std::ranges::find_if(requests_, [](const auto& one) { return !one.second.in_flight; });
  if (next == requests_.end()) {
    const SpanQueue::Batch batch = queue_.take();
    Request fresh{
        .body = std::make_shared<std::string>(make_otlp_request(settings_.resource, batch.spans)),
        .share = {batch.count, batch.spans.size()},
        .give_up_at = now_.mono + settings_.batch_timeout};
    next = requests_.emplace(++last_number_, std::move(fresh)).first;
  }
  Request& request = next->second;
  request.in_flight = true;
  auto call = std::make_unique<HttpCall>(settings_.url, settings_.tls, settings_.batch_timeout,
                                         kAnswerBytesMax);
  call->accept_cut_bodies();
  call->set_send_size(request.body->size());
  call->post(settings_.headers, *request.body, request.body);
  client_.start(next->first, std::move(call));
}

void SpanExporter::on_reply(std::uint64_t number, const HttpReply& reply) {
  Request& request = requests_.at(number);
  if (is_retryable(reply)) {
    request.in_flight = false;
    pause_after(reply);
    warn("the collector takes no spans: " + failure_of(reply), remedy_for(reply));
    return;
  }
  backoff_.reset();
  if (!is_success(reply)) {
    queue_.finish(request.share, request.share.count);
    warn("the collector has rejected spans: " + failure_of(reply), remedy_for(reply));
  } else {
    const std::uint64_t rejected = rejected_otlp_spans(reply.body);
    queue_.finish(request.share, rejected);
    if (rejected > 0) warn("the collector has rejected some spans", "its log tells why");
  }
  requests_.erase(number);
}

void SpanExporter::pause_after(const HttpReply& reply) {
  const std::chrono::milliseconds asked = std::min(reply.retry_after, kRetryAfterMax);
  paused_until_ = std::max(paused_until_, now_.mono + std::max(backoff_.next(), asked));
}

void SpanExporter::give_up_overdue() {
  while (!requests_.empty() && requests_.begin()->second.give_up_at <= now_.mono) {
    client_.drop(requests_.begin()->first);
    queue_.give_up(requests_.begin()->second.share);
    requests_.erase(requests_.begin());
    warn("spans were dropped, because the collector has not taken them in time", remedy_for({}));
  }
}

void SpanExporter::flush() {
  const MonoTime end = clock_.now().mono + kFlushTimeout;
  is_flushing_ = true;
  // A collector that has failed gets one more chance, without its pause.
  paused_until_ = {};
  const auto has_failed = [this] { return paused_until_ != MonoTime{}; };
  for (Now now = clock_.now(); counts().queued > 0 && now.mono < end && !has_failed();
       now = clock_.now()) {
    drive(now);
    if (counts().queued > 0 && !has_failed()) loop_.wait(earliest(deadline(), end));
  }
  client_.drop_all();
  if (counts().queued > 0) {
    log_.write(LogLevel::warn,
               "the last spans are dropped, because the collector has not taken them at the stop; "
               "events are not affected",
               {{"spans", counts().queued}, {"collector", settings_.origin}});
  }
}

void SpanExporter::warn(const std::string& what, const char* hint) {
  log_.write_limited(
      LogLevel::warn, what, now_, kWarningInterval, what + "; events are not affected",
      {{"collector", settings_.origin}, {"dropped_spans", counts().dropped()}, {"hint", hint}});
}

}  // namespace outrider
