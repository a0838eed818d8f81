// ExportSettings is the `spans` section together with OpenTelemetry's environment variables.
//
// A value with which no span could arrive is a `configuration` error. Any other unusable one gives
// a warning and its default, as in OpenTelemetry's SDKs, which read the same variables. Headers and
// any part of the URL may be secrets, so no message quotes them. Thread: any that may call getenv.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/net/http_call.h"
#include "base/result.h"
#include "config/config.h"
#include "service/spans/otlp_messages.h"

namespace outrider {

struct ExportSettings {
  std::string url;
  std::string origin;   ///< The part of the URL that messages may show.
  std::string headers;  ///< As HttpCall::post() takes them.
  HttpTls tls;
  ResourceAttributes resource;
  /// The share of the sampled events that get a span, and the same for those that are sent late.
  double child_ratio = 1;
  double root_ratio = 1;
  /// How long a batch is tried, from its first request.
  std::chrono::milliseconds batch_timeout{10'000};
  /// How long a span waits for its batch to fill.
  std::chrono::milliseconds batch_delay{5'000};
  // The SDKs' defaults of 512 and 2,048 are less than one turn of the loop can acknowledge.
  std::size_t batch_spans_max = 1'024;
  std::size_t queue_spans_max = 32'768;
};

struct ExportChoice {
  std::optional<ExportSettings> settings;  ///< Nothing: spans are off.
  std::vector<std::string> warnings;
};

/// Returns a variable's value, or an empty text if it is not set.
using ReadVariable = std::function<std::string(const std::string& name)>;

std::string process_variable(const std::string& name);

/// Reads no variable unless spans are enabled.
Result<ExportChoice> choose_export(const SpansConfig& config, const ReadVariable& read);

}  // namespace outrider
