#include "postgres/client/aws_iam.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/text.h"
#include "postgres/client/tls_mode.h"

namespace outrider {
namespace {

constexpr std::string_view kConninfoBlanks = " \t\n\v\f\r";

bool is_aws_parameter(std::string_view key) {
  return key == "aws_iam" || key == "aws_region" || key == "aws_profile";
}

// Splits the URI as libpq does: the user part ends at an "@" before any "/", and may hold a "?".
std::string split_aws_from_uri(std::string_view uri, ConninfoValues& values) {
  const std::size_t authority = uri.find("://") + 3;
  const std::size_t at = uri.find_first_of("@/", authority);
  const std::size_t query = uri.find('?', at != uri.npos && uri[at] == '@' ? at : authority);
  if (query == uri.npos) return std::string(uri);
  std::string rest(uri.substr(0, query));
  char separator = '?';
  for (const std::string_view pair : split_at(uri.substr(query + 1), '&')) {
    const std::size_t equals = pair.find('=');
    if (equals != pair.npos && is_aws_parameter(pair.substr(0, equals))) {
      values[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
    } else {
      rest += std::exchange(separator, '&');
      rest += pair;
    }
  }
  return rest;
}

/// Consumes and returns one conninfo value as libpq does; returns nullopt for an unclosed quote.
std::optional<std::string> take_conninfo_value(std::string_view& text) {
  const bool in_quotes = text.starts_with('\'');
  std::string value;
  std::size_t i = in_quotes ? 1 : 0;
  for (; i < text.size() && !(in_quotes ? text[i] == '\'' : is_space(text[i])); ++i) {
    if (text[i] == '\\' && ++i == text.size()) break;
    value += text[i];
  }
  if (in_quotes && i == text.size()) return std::nullopt;
  text.remove_prefix(in_quotes ? i + 1 : i);
  return value;
}

// Moves the AWS parameters of a key=value connection string into `values`, and returns the rest.
// Unparsable text stays in the result, so that libpq reports it.
std::string split_aws_from_pairs(std::string_view text, ConninfoValues& values) {
  std::string rest;
  for (std::size_t equals = text.find('='); equals != text.npos; equals = text.find('=')) {
    const std::string_view key = trim(text.substr(0, equals), kConninfoBlanks);
    std::string_view after =
        text.substr(std::min(text.find_first_not_of(kConninfoBlanks, equals + 1), text.size()));
    std::optional<std::string> value = take_conninfo_value(after);
    if (!value) break;
    if (is_aws_parameter(key)) {
      values[std::string(key)] = std::move(*value);
      rest += ' ';
    } else {
      rest += text.substr(0, text.size() - after.size());
    }
    text = after;
  }
  return rest.append(text);
}

std::string parameter_of(const ConninfoValues& values, const char* key) {
  const auto found = values.find(key);
  return found == values.end() ? std::string() : found->second;
}

}  // namespace

std::string split_aws_parameters(std::string_view dsn, ConninfoValues& values) {
  const bool is_uri = dsn.starts_with("postgresql://") || dsn.starts_with("postgres://");
  return is_uri ? split_aws_from_uri(dsn, values) : split_aws_from_pairs(dsn, values);
}

Result<> check_aws_parameters(ConninfoValues& values, const TlsMode& tls,
                              const std::string& dsn_name) {
  const auto refuse = [&dsn_name](const std::string& what, const char* hint) {
    return fail(ErrorKind::configuration, "\"" + dsn_name + "\" " + what, hint);
  };
  const std::string iam = parameter_of(values, "aws_iam");
  if (iam == "off") return {};
  if (iam != "on") {
    if (std::ranges::none_of(values,
                             [](const auto& each) { return is_aws_parameter(each.first); })) {
      return {};
    }
    return refuse("has aws_* parameters, but neither aws_iam=on nor aws_iam=off",
                  "write aws_iam=on to log in by IAM");
  }
  const std::string host = parameter_of(values, "host");
  if (host.empty() || host.find_first_of(",/") != host.npos ||
      parameter_of(values, "user").empty()) {
    return refuse("must name a user and one host for aws_iam=on: a token is signed for them",
                  "name the endpoint of the instance or cluster, which follows a failover");
  }
  if (!parameter_of(values, "password").empty()) {
    return refuse("has both a password and aws_iam=on", "remove one of them");
  }
  // The token is sent as a cleartext password, so whoever answers can log in with it.
  if (!tls.is_written && !tls.verifies()) {
    return refuse("would give the token of aws_iam=on to a server that is not verified",
                  "add sslrootcert, with the file of Amazon's certificate bundle for RDS");
  }
  if (!tls.encrypts()) {
    return refuse("would send the token of aws_iam=on without TLS",
                  "set sslmode=verify-full and sslrootcert");
  }
  if (parameter_of(values, "port").empty()) {
    const char* const port = std::getenv("PGPORT");
    values["port"] = port == nullptr ? "5432" : port;
  }
  return require_aws_library("\"" + dsn_name + "\"");
}

Result<std::optional<RdsIam>> take_aws_parameters(ConninfoValues& values,
                                                  const std::string& dsn_name) {
  std::optional<RdsIam> iam;
  if (parameter_of(values, "aws_iam") == "on") {
    OUTRIDER_TRY(std::string region, find_aws_region(parameter_of(values, "aws_region"),
                                                     values["host"], "aws_region in " + dsn_name));
    iam = RdsIam{{values["host"], values["port"], values["user"], std::move(region)},
                 parameter_of(values, "aws_profile")};
  }
  std::erase_if(values, [](const auto& each) { return is_aws_parameter(each.first); });
  return iam;
}

Result<std::optional<std::string>> poll_rds_password(const RdsIam& iam, WallTime now) {
  OUTRIDER_TRY(const std::optional<AwsCredentials> credentials, poll_aws_credentials(iam.profile));
  if (!credentials) return std::optional<std::string>();
  OUTRIDER_TRY(AwsToken token, sign_rds_token(*credentials, iam.login, now));
  return std::optional(std::move(token.value));
}

}  // namespace outrider
