#include "service/spans/span_queue.h"

#include <algorithm>
#include <utility>

#include "service/spans/otlp_messages.h"

namespace outrider {

void SpanQueue::add(const SpanOrigin& origin, const Span& span, MonoTime now) {
  if (counts_.queued >= settings_.queue_spans_max || bytes_ >= kBytesMax) {
    ++counts_.queue_full;
    return;
  }
  if (batches_.empty() || is_full(batches_.back())) {
    batches_.push_back({.spans = {}, .due = now + settings_.batch_delay});
  }
  Batch& batch = batches_.back();
  const std::size_t bytes_before = batch.spans.size();
  append_otlp_span(batch.spans, origin, span);
  bytes_ += batch.spans.size() - bytes_before;
  ++batch.count;
  ++counts_.queued;
  if (is_full(batch)) batch.due = now;
}

bool SpanQueue::is_full(const Batch& batch) const {
  return batch.count >= settings_.batch_spans_max || batch.spans.size() >= kBatchBytes;
}

std::optional<MonoTime> SpanQueue::due() const {
  return batches_.empty() ? std::nullopt : std::optional(batches_.front().due);
}

SpanQueue::Batch SpanQueue::take() {
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  return batch;
}

void SpanQueue::finish(Share share, std::uint64_t rejected) {
  rejected = std::min<std::uint64_t>(rejected, share.count);
  counts_.rejected += rejected;
  counts_.exported += share.count - rejected;
  release(share);
}

void SpanQueue::give_up(Share share) {
  counts_.unreachable += share.count;
  release(share);
}

void SpanQueue::release(Share share) {
  counts_.queued -= share.count;
  bytes_ -= share.bytes;
}

}  // namespace outrider
