#include "service/spans/export_settings.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/net/curl_setup.h"
#include "base/net/http_url.h"
#include "base/parse_number.h"
#include "base/percent_encoding.h"
#include "base/text.h"
#include "base/utf8.h"
#include "base/version.h"
#include "config/secrets.h"

namespace outrider {
namespace {

constexpr std::string_view kBlanks = " \t\r\n";
constexpr char kDefaultCollector[] = "://localhost:4318";
constexpr std::string_view kHeaderNameMarks = "!#$%&'*+-.^_`|~";
/// These headers frame a request, so only the exporter may set them.
constexpr std::string_view kFramingHeaders[] = {"connection",     "content-encoding",
                                                "content-length", "content-type",
                                                "expect",         "transfer-encoding"};
constexpr std::int64_t kMillisecondsMax = 3'600'000;
constexpr std::chrono::milliseconds kProcessorTimeout{30'000};
constexpr std::int64_t kSpansMax = 1'000'000;

using Pairs = std::vector<std::pair<std::string, std::string>>;

struct Variable {
  std::string name;
  std::string value;
};

/// The variables, and the warnings about those that could not be used.
class Variables {
 public:
  Variables(const ReadVariable& read, std::vector<std::string>& warnings)
      : read_(read), warnings_(warnings) {}

  Variable named(const std::string& name) const {
    return {name, std::string(trim(read_(name), kBlanks))};
  }

  /// Returns the exporter's variable for traces, or else the one for all signals.
  Variable of_exporter(const std::string& suffix) const {
    Variable own = named("OTEL_EXPORTER_OTLP_TRACES_" + suffix);
    return own.value.empty() ? named("OTEL_EXPORTER_OTLP_" + suffix) : own;
  }

  void warn(const Variable& variable, const std::string& what) {
    warnings_.push_back(variable.name + " " + what);
  }

  void read_into(std::chrono::milliseconds& time, const Variable& variable) {
    time = std::chrono::milliseconds(number(variable, kMillisecondsMax, time.count()));
  }

  void read_into(std::size_t& spans, const Variable& variable) {
    spans = static_cast<std::size_t>(number(variable, kSpansMax, static_cast<std::int64_t>(spans)));
  }

 private:
  std::int64_t number(const Variable& variable, std::int64_t most, std::int64_t otherwise) {
    if (variable.value.empty()) return otherwise;
    const std::int64_t given = parse_number(variable.value).value_or(0);
    if (given >= 1 && given <= most) return given;
    warn(variable, "is not a whole number from 1 to " + std::to_string(most) + ", so " +
                       std::to_string(otherwise) + " is used");
    return otherwise;
  }

  const ReadVariable& read_;
  std::vector<std::string>& warnings_;
};

/// Reads "name=value,name=value", in which both parts are percent-encoded.
std::optional<Pairs> parse_pairs(std::string_view text) {
  Pairs pairs;
  for (const std::string_view entry : split_at(text, ',')) {
    if (trim(entry, kBlanks).empty()) continue;
    const std::size_t equals = entry.find('=');
    if (equals == entry.npos) return std::nullopt;
    std::optional<std::string> name = percent_decoded(trim(entry.substr(0, equals), kBlanks));
    std::optional<std::string> value = percent_decoded(trim(entry.substr(equals + 1), kBlanks));
    if (!name || name->empty() || !value) return std::nullopt;
    pairs.emplace_back(std::move(*name), std::move(*value));
  }
  return pairs;
}

/// Returns the variable that switches spans off, if one does.
Result<std::optional<Variable>> find_off_switch(const Variables& variables) {
  const Variable disabled = variables.named("OTEL_SDK_DISABLED");
  if (to_lower(disabled.value) == "true") return disabled;
  const Variable sampler = variables.named("OTEL_TRACES_SAMPLER");
  if (to_lower(sampler.value) == "always_off") return sampler;
  const Variable exporters = variables.named("OTEL_TRACES_EXPORTER");
  const std::string names = to_lower(exporters.value);
  if (names == "none") return exporters;
  const auto is_otlp = [](std::string_view name) { return trim(name, kBlanks) == "otlp"; };
  if (names.empty() || std::ranges::any_of(split_at(names, ','), is_otlp)) return std::nullopt;
  return fail(ErrorKind::configuration,
              "OTEL_TRACES_EXPORTER does not name otlp, the relay's only way to export spans",
              "set it to otlp, or to none to run without spans");
}

Result<Variable> choose_endpoint(const SpansConfig& config, const Variables& variables) {
  if (!config.endpoint.empty()) {
    OUTRIDER_TRY(const std::string url, resolve_secret(config.endpoint));
    return Variable{"spans.endpoint", std::string(trim(url, kBlanks))};
  }
  const Variable protocol = variables.of_exporter("PROTOCOL");
  if (!protocol.value.empty() && to_lower(protocol.value) != "http/protobuf") {
    return fail(ErrorKind::configuration,
                protocol.name + " is not http/protobuf, the relay's only protocol for spans",
                "set spans.endpoint to the collector's URL for OTLP over HTTP, such as "
                "http://collector:4318/v1/traces");
  }
  if (Variable own = variables.named("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"); !own.value.empty()) {
    return own;
  }
  Variable base = variables.named("OTEL_EXPORTER_OTLP_ENDPOINT");
  if (base.value.empty()) {
    const bool names_certificate = !variables.of_exporter("CERTIFICATE").value.empty() ||
                                   !variables.of_exporter("CLIENT_CERTIFICATE").value.empty();
    base.value = std::string(names_certificate ? "https" : "http") + kDefaultCollector;
  }
  const std::size_t path_end = std::min(base.value.find('?'), base.value.size());
  const bool has_slash = base.value.substr(0, path_end).ends_with('/');
  base.value.insert(path_end, has_slash ? "v1/traces" : "/v1/traces");
  return base;
}

Result<> read_endpoint(ExportSettings& settings, const Variable& endpoint) {
  const std::optional<HttpUrl> url = split_http_url(endpoint.value);
  if (!url) {
    return fail(ErrorKind::configuration, endpoint.name + " is not an HTTP URL",
                "begin it with http:// or https://, and percent-encode blanks");
  }
  settings.url = endpoint.value;
  settings.origin = url->origin();
  return {};
}

Result<> read_request_headers(ExportSettings& settings, const Variable& variable) {
  const auto is_header = [](const Pairs::value_type& pair) {
    return is_alnum_or(pair.first, kHeaderNameMarks) && is_header_text(pair.second) &&
           std::ranges::count(kFramingHeaders, to_lower(pair.first)) == 0;
  };
  const std::optional<Pairs> pairs = parse_pairs(variable.value);
  if (!pairs || !std::ranges::all_of(*pairs, is_header)) {
    return fail(ErrorKind::configuration, variable.name + " is not a list of HTTP headers",
                "write name=value,name=value in ASCII, with %2C for a comma and %25 for a percent "
                "sign, and no header that describes the body");
  }
  // Without "Expect:", libcurl holds a large body back for a second unless the server asks for it.
  settings.headers = "Content-Type: application/x-protobuf\nExpect:\n";
  for (const auto& [name, value] : *pairs) {
    settings.headers.append(name).append(": ").append(value).append("\n");
  }
  return {};
}

Result<> check_readable(const Variable& file) {
  if (file.value.empty() || access(file.value.c_str(), R_OK) == 0) return {};
  return fail(ErrorKind::configuration,
              file.name + " names a file that cannot be read: " + std::strerror(errno),
              "correct the path, or let the relay's user read the file");
}

Result<> read_tls(ExportSettings& settings, const Variables& variables) {
  const Variable certificate = variables.of_exporter("CLIENT_CERTIFICATE");
  const Variable key = variables.of_exporter("CLIENT_KEY");
  if (certificate.value.empty() && !key.value.empty()) {
    return fail(ErrorKind::configuration, key.name + " is set, but no certificate for that key",
                "set " + certificate.name + " too");
  }
  const Variable authority = variables.of_exporter("CERTIFICATE");
  if (to_lower(settings.url).starts_with("https:")) {
    for (const Variable& file : {authority, certificate, key}) OUTRIDER_TRY(check_readable(file));
  }
  settings.tls = {trusted_authorities(authority.value), certificate.value, key.value};
  return {};
}

double read_ratio(Variables& variables) {
  const Variable argument = variables.named("OTEL_TRACES_SAMPLER_ARG");
  const double ratio =
      argument.value.empty() ? 1 : parse_number<double>(argument.value).value_or(-1);
  if (ratio >= 0 && ratio <= 1) return ratio;
  variables.warn(argument, "is not a number from 0 to 1, so 1 is used");
  return 1;
}

void read_sampler(ExportSettings& settings, Variables& variables) {
  constexpr std::string_view kParentBased = "parentbased_";
  const Variable sampler = variables.named("OTEL_TRACES_SAMPLER");
  std::string name = to_lower(sampler.value);
  const bool follows_parent = name.starts_with(kParentBased);
  if (follows_parent) name.erase(0, kParentBased.size());
  if (name == "always_off") {
    settings.root_ratio = 0;
  } else if (name == "traceidratio") {
    settings.root_ratio = read_ratio(variables);
  } else if (!sampler.value.empty() && name != "always_on") {
    variables.warn(sampler,
                   "names a sampler that the relay lacks, so each sampled event has a span");
  }
  if (!follows_parent) settings.child_ratio = settings.root_ratio;
}

ResourceAttributes read_resource(Variables& variables) {
  ResourceAttributes resource;
  const Variable attributes = variables.named("OTEL_RESOURCE_ATTRIBUTES");
  const auto is_text = [](const Pairs::value_type& pair) {
    return is_utf8(pair.first) && is_utf8(pair.second);
  };
  if (const auto pairs = parse_pairs(attributes.value);
      pairs && std::ranges::all_of(*pairs, is_text)) {
    for (const auto& [name, value] : *pairs) resource[name] = value;
  } else {
    variables.warn(attributes,
                   "is not name=value,name=value in percent-encoded UTF-8, and is not used");
  }
  const Variable service = variables.named("OTEL_SERVICE_NAME");
  if (!is_utf8(service.value)) {
    variables.warn(service, "is not UTF-8, and is not used");
  } else if (!service.value.empty()) {
    resource["service.name"] = service.value;
  }
  // A service that embeds the relay and names itself has another version.
  if (resource.emplace("service.name", "outrider").second) {
    resource.emplace("service.version", kVersion);
  }
  return resource;
}

void read_limits(ExportSettings& settings, Variables& variables) {
  // Both limits are for all attempts to send a batch, and the earlier one counts.
  std::chrono::milliseconds processor_timeout = kProcessorTimeout;
  variables.read_into(settings.batch_timeout, variables.of_exporter("TIMEOUT"));
  variables.read_into(processor_timeout, variables.named("OTEL_BSP_EXPORT_TIMEOUT"));
  settings.batch_timeout = std::min(settings.batch_timeout, processor_timeout);
  variables.read_into(settings.batch_delay, variables.named("OTEL_BSP_SCHEDULE_DELAY"));
  variables.read_into(settings.batch_spans_max, variables.named("OTEL_BSP_MAX_EXPORT_BATCH_SIZE"));
  variables.read_into(settings.queue_spans_max, variables.named("OTEL_BSP_MAX_QUEUE_SIZE"));
  settings.batch_spans_max = std::min(settings.batch_spans_max, settings.queue_spans_max);
  const Variable compression = variables.of_exporter("COMPRESSION");
  if (!compression.value.empty() && to_lower(compression.value) != "none") {
    variables.warn(compression, "is not used: spans are sent uncompressed");
  }
}

}  // namespace

std::string process_variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value != nullptr ? value : "";
}

Result<ExportChoice> choose_export(const SpansConfig& config, const ReadVariable& read) {
  ExportChoice choice;
  if (!config.enabled) return choice;
  Variables variables(read, choice.warnings);
  OUTRIDER_TRY(const std::optional<Variable> off_switch, find_off_switch(variables));
  if (off_switch) {
    variables.warn(*off_switch, "switches spans off, although spans.enabled is true");
    return choice;
  }
  ExportSettings& settings = choice.settings.emplace();
  OUTRIDER_TRY(const Variable endpoint, choose_endpoint(config, variables));
  OUTRIDER_TRY(read_endpoint(settings, endpoint));
  OUTRIDER_TRY(read_request_headers(settings, variables.of_exporter("HEADERS")));
  OUTRIDER_TRY(read_tls(settings, variables));
  settings.resource = read_resource(variables);
  read_sampler(settings, variables);
  read_limits(settings, variables);
  return choice;
}

}  // namespace outrider
