#include "service/spans/span_tracer.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

#include "base/net/http_call.h"
#include "base/utf8.h"
#include "service/observe/text_escape.h"

namespace outrider {
namespace {

/// The conventions' name of a broker, which for all but one is that of its section.
std::string messaging_system_of(SinkKind sink) {
  return sink == SinkKind::sqs ? "aws.sqs" : words_of(sink).section;
}

/// Debezium's format may repeat a name, and consumers then read the last.
std::string_view last_header(std::span<const RecordHeader> headers, std::string_view name) {
  const auto found = std::ranges::find(headers.rbegin(), headers.rend(), name, &RecordHeader::name);
  return found == headers.rend() ? std::string_view() : found->value.value_or("");
}

/// One text that is not UTF-8 would make a collector refuse the whole batch.
std::string span_text(std::string_view text) {
  const bool is_fit = text.size() <= SpanTracer::kTextBytesMax && is_utf8(text);
  return is_fit ? std::string(text) : valid_utf8(text, SpanTracer::kTextBytesMax);
}

std::mt19937_64 seeded_generator() {
  std::random_device device;
  std::seed_seq seed{device(), device(), device(), device()};
  return std::mt19937_64(seed);
}

/// An id of all zeros would be invalid.
template <std::size_t kSize>
std::array<char, kSize> random_id(std::mt19937_64& random) {
  std::array<char, kSize> id{};
  for (std::size_t at = 0; at < kSize; at += sizeof(std::uint64_t)) {
    const std::uint64_t bits = std::max<std::uint64_t>(random(), 1);
    std::memcpy(&id[at], &bits, sizeof bits);
  }
  return id;
}

}  // namespace

SpanTracer::SpanTracer(const PipelineConfig& pipeline, Emit emit)
    : origin_{pipeline.name, messaging_system_of(pipeline.sink())},
      emit_(std::move(emit)),
      random_(seeded_generator()) {}

void SpanTracer::set_clock_ahead(std::chrono::microseconds at_least,
                                 std::chrono::microseconds at_most) {
  clock_ahead_ = std::min(std::max(at_least, std::chrono::microseconds(0)), at_most);
}

void SpanTracer::taken(std::uint64_t sequence, const TracedEvent& event, WallTime now) {
  const auto context = TraceParent::parse(last_header(event.headers, "traceparent"));
  if (!context || !context->is_sampled()) return;
  Span span;
  span.context = *context;
  const std::string_view state = last_header(event.headers, "tracestate");
  if (state.size() <= kStateBytesMax && is_header_text(state)) span.context_state = state;
  span.id = random_id<8>(random_);
  span.start = now;
  if (event.late) {
    span.own_trace_id = random_id<16>(random_);
  } else if (event.commit_time) {
    // A polled row may bear any time, and OTLP has none before 1970.
    span.start = std::max(std::min(*event.commit_time - clock_ahead_, now), WallTime{});
  }
  span.event_id = span_text(event.id);
  span.topic = span_text(event.topic);
  open_.insert_or_assign(sequence, std::move(span));
}

void SpanTracer::accepted(std::uint64_t sequence, BrokerPlace place) {
  if (const auto found = open_.find(sequence); found != open_.end()) found->second.place = place;
}

void SpanTracer::refused(std::uint64_t sequence, DeadLetterReason reason) {
  if (const auto found = open_.find(sequence); found != open_.end()) found->second.failure = reason;
}

void SpanTracer::settled(std::uint64_t sequence, BrokerPlace place, WallTime now) {
  const auto found = open_.find(sequence);
  if (found == open_.end()) return;
  Span& span = found->second;
  if (place.offset >= 0) span.place = place;
  span.end = std::max(span.start, now);
  emit_(origin_, span);
  open_.erase(found);
}

std::vector<std::uint64_t> SpanTracer::under_way() const {
  std::vector<std::uint64_t> sequences;
  sequences.reserve(open_.size());
  for (const auto& each : open_) sequences.push_back(each.first);
  return sequences;
}

}  // namespace outrider
