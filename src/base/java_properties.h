// Java's properties text: lines "key=value", as java.util.Properties reads them.
//
// Kafka's tools keep settings and secrets in it, and Debezium a trace context. Pure; UTF-8 in and
// out. Nothing comes back for text that Java would refuse (a broken \u escape). Source: the
// documentation of java.util.Properties.load.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

/// Gives each entry to `visit` and keeps none, since a list of short lines would take many times
/// the text's size. Returns false where Java would refuse the text.
bool visit_java_properties(std::string_view text,
                           const std::function<void(std::string key, std::string value)>& visit);

/// In the order of the text. A key written twice is here twice; the last one counts.
std::optional<std::vector<std::pair<std::string, std::string>>> parse_java_properties(
    std::string_view text);

}  // namespace outrider
