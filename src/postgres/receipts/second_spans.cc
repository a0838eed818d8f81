#include "postgres/receipts/second_spans.h"

#include <algorithm>

#include "base/text.h"

namespace outrider {

void add_span(SecondSpans& spans, SecondSpan added) {
  if (added.first > added.last) return;
  spans.insert(std::ranges::upper_bound(spans, added.first, {}, &SecondSpan::first), added);
  const auto distance = [&spans](std::size_t i) { return spans[i].first - spans[i - 1].last; };
  while (spans.size() > 1) {
    std::size_t nearest = 1;
    for (std::size_t i = 2; i < spans.size(); ++i) {
      if (distance(i) < distance(nearest)) nearest = i;
    }
    if (distance(nearest) > 1 && spans.size() <= kSecondSpansMax) return;
    spans[nearest - 1].last = std::max(spans[nearest - 1].last, spans[nearest].last);
    spans.erase(spans.begin() + static_cast<std::ptrdiff_t>(nearest));
  }
}

// A time in the far future can be rounded up to the next second.
std::string dated_in_spans_sql(ReceiptDefinition rows, const SecondSpans& spans) {
  if (spans.empty()) return "false";
  rows.row.clear();
  const auto within = [&rows](const SecondSpan& span) {
    return rows.between_sql(span.first - 1, span.last + 1);
  };
  return "(" + join(spans, " OR ", within) + ")";
}

}  // namespace outrider
