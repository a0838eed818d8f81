// Extracts the parts that an operator needs from a component's error text.
//
// Sinks and sources report an error as one string, which may quote librdkafka, libpq or libcurl.
// The parsing affects only how messages are worded, and an unrecognised error is shown unchanged.
// Pure; any thread.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

struct TroubleParts {
  std::string message;  ///< The error message, without librdkafka's "Broker:" and "Local:" labels.
  std::string hint;
  std::string event;   ///< The quoted id of the first event that the error delays.
  std::string detail;  ///< The original error text, up to where it names the delayed event.
};

TroubleParts split_trouble(std::string_view text);

/// Summarises a network error, as in "127.0.0.1:9092: connection refused"; empty for other errors.
std::string network_failure_in(std::string_view text);

inline bool mentions(std::string_view text, std::string_view words) {
  return text.find(words) != std::string_view::npos;
}

}  // namespace outrider
