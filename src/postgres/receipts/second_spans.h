// SecondSpans says where in a table's time its missing rows are.
//
// One backdated row stretches a gap over the whole table. These spans let every step after the
// audit read only the parts in which it found rows. Pure. Limits: kSecondSpansMax.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "postgres/receipts/receipt_definition.h"

namespace outrider {

/// Both ends are inclusive. The default span is empty.
struct SecondSpan {
  Second first = kEndOfTime;
  Second last = kUndated;
};

/// They are in order, and do not overlap.
using SecondSpans = std::vector<SecondSpan>;
/// By the quoted names of the tables that have missing rows.
using MissingSeconds = std::map<std::string, SecondSpans>;

inline constexpr std::size_t kSecondSpansMax = 16;

/// Beyond kSecondSpansMax, the two nearest spans become one.
void add_span(SecondSpans& spans, SecondSpan added);

/// The condition that a row is dated in one of the spans, for a statement that gives the table no
/// alias. An index can answer it.
std::string dated_in_spans_sql(ReceiptDefinition rows, const SecondSpans& spans);

}  // namespace outrider
