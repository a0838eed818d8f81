#include "formats/debezium/message_filter.h"

#include <string>
#include <utility>

namespace outrider {
namespace {

constexpr const char* kIncluded = "message.prefix.include.list";
constexpr const char* kExcluded = "message.prefix.exclude.list";

}  // namespace

Result<MessageFilter> MessageFilter::create(const DebeziumProperties& properties) {
  const auto included = properties.find(kIncluded);
  const auto excluded = properties.find(kExcluded);
  if (included != properties.end() && excluded != properties.end()) {
    return fail(
        ErrorKind::configuration,
        std::string("Debezium properties ") + kIncluded + " and " + kExcluded + " are both set",
        "remove one of the two");
  }
  MessageFilter filter;
  if (included != properties.end()) {
    OUTRIDER_TRY(filter.patterns_, PatternList::create(kIncluded, included->second));
  } else if (excluded != properties.end()) {
    OUTRIDER_TRY(filter.patterns_, PatternList::create(kExcluded, excluded->second));
    filter.excludes_ = true;
  }
  return filter;
}

bool MessageFilter::takes(std::string_view prefix) {
  // The relay writes one itself where commits would wait for it (StreamWatch): nobody's event.
  if (prefix == "outrider.left") {
    return false;
  }
  return patterns_.empty() || patterns_.matches(prefix) != excludes_;
}

}  // namespace outrider
