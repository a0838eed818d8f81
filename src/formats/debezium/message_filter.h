// MessageFilter: which prefixes of logical messages the connector would capture.
//
// message.prefix.include.list or message.prefix.exclude.list, each a list of Java patterns that
// match a whole prefix, without regard to case; neither: all prefixes. Thread: loop. Errors:
// `configuration` for a bad pattern, and for both lists at once, which the connector refuses too.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "formats/debezium/connect/converter.h"
#include "formats/debezium/pattern_list.h"

namespace outrider {

class MessageFilter {
 public:
  static Result<MessageFilter> create(const DebeziumProperties& properties);

  bool takes(std::string_view prefix);

 private:
  PatternList patterns_;
  bool excludes_ = false;
};

}  // namespace outrider
