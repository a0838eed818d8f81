#include "postgres/client/conninfo.h"

#include <libpq-fe.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "base/parse_number.h"
#include "base/private_libraries.h"
#include "base/text.h"
#include "postgres/client/aws_iam.h"
#include "postgres/client/conninfo_mistakes.h"
#include "postgres/client/tls_mode.h"

namespace outrider {
namespace {

void add_keepalives(std::map<std::string, std::string>& values, std::chrono::milliseconds dead) {
  // Idle third, then probes over the rest: about `dead` in all.
  auto seconds = std::max<std::chrono::seconds::rep>(
      std::chrono::duration_cast<std::chrono::seconds>(dead).count(), 4);
  values.try_emplace("keepalives", "1");
  values.try_emplace("keepalives_idle", std::to_string(seconds / 4));
  values.try_emplace("keepalives_interval", std::to_string(seconds / 4));
  values.try_emplace("keepalives_count", "3");
  values.try_emplace("tcp_user_timeout", std::to_string(dead.count()));
}

// The packages' libpq would look for a local server in /tmp, where no distribution's listens.
void add_socket_directory(std::map<std::string, std::string>& values) {
  constexpr char kDirectory[] = "/var/run/postgresql";
  for (const char* keyword : {"host", "hostaddr", "service"}) {
    if (values.contains(keyword)) return;
  }
  for (const char* variable : {"PGHOST", "PGHOSTADDR", "PGSERVICE"}) {
    if (std::getenv(variable) != nullptr) return;
  }
  if (!private_library_directory("PQlibVersion").empty() && ::access(kDirectory, F_OK) == 0) {
    values["host"] = kDirectory;
  }
}

std::set<std::string> libpq_keywords() {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all(
      PQconninfoParse("", nullptr), &PQconninfoFree);
  std::set<std::string> keywords;
  for (const PQconninfoOption* each = all.get(); each != nullptr && each->keyword != nullptr;
       ++each) {
    keywords.insert(each->keyword);
  }
  return keywords;
}

tl::unexpected<Error> refuse_conninfo(const std::string& dsn_name, const ConninfoMistake& mistake) {
  return fail(ErrorKind::configuration,
              "\"" + dsn_name + "\" is not a valid PostgreSQL connection string" +
                  (mistake.what.empty() ? "" : ": " + mistake.what),
              mistake.hint);
}

}  // namespace

Result<ConninfoParameters> parse_conninfo(const std::string& dsn, const std::string& dsn_name) {
  std::map<std::string, std::string> values;
  const std::string for_libpq = split_aws_parameters(dsn, values);
  char* complaint = nullptr;
  std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> parsed(
      PQconninfoParse(for_libpq.c_str(), &complaint), &PQconninfoFree);
  PQfreemem(complaint);  // It may quote a piece of a password.
  if (parsed == nullptr) {
    return refuse_conninfo(dsn_name, unreadable_conninfo(for_libpq, libpq_keywords()));
  }
  for (const PQconninfoOption* option = parsed.get(); option->keyword != nullptr; ++option) {
    if (option->val != nullptr) {
      values[option->keyword] = option->val;
    }
  }
  if (const std::optional<ConninfoMistake> mistake = misread_conninfo(for_libpq, values)) {
    return refuse_conninfo(dsn_name, *mistake);
  }
  return values;
}

Result<std::optional<std::chrono::seconds>> written_connect_timeout(
    const ConninfoParameters& parameters, const std::string& dsn_name) {
  const auto written = parameters.find("connect_timeout");
  if (written == parameters.end() || written->second.empty()) return std::nullopt;
  const std::optional<std::int32_t> seconds = parse_number<std::int32_t>(written->second);
  if (!seconds) {
    return refuse_conninfo(dsn_name, {"connect_timeout is no whole number",
                                      "give it in seconds without a unit, as connect_timeout=5"});
  }
  return *seconds > 0 ? std::optional(std::chrono::seconds(*seconds)) : std::nullopt;
}

Result<ConninfoParameters> connection_parameters(const std::string& dsn,
                                                 const ConnectionOptions& options) {
  OUTRIDER_TRY(ConninfoParameters values, parse_conninfo(dsn, options.dsn_name));
  OUTRIDER_TRY(written_connect_timeout(values, options.dsn_name));
  const TlsMode tls = tls_mode_of(values);
  OUTRIDER_TRY(check_aws_parameters(values, tls, options.dsn_name));
  if (!tls.sslmode.empty()) values["sslmode"] = tls.sslmode;
  bool several = false;
  for (const char* list : {"host", "hostaddr", "port"}) {
    if (auto found = values.find(list); found != values.end()) {
      several = several || found->second.find(',') != std::string::npos;
    }
  }
  add_socket_directory(values);
  add_keepalives(values, options.dead_after);
  values["client_encoding"] = "UTF8";
  if (options.durable_writes && several) {
    values.try_emplace("target_session_attrs", "read-write");
  }
  if (options.replication) {
    values["replication"] = "database";
    values["application_name"] = options.application_name;
  } else {
    values.erase("replication");
    values.try_emplace("application_name", options.application_name);
  }
  return values;
}

std::string conninfo_text(const ConninfoParameters& parameters) {
  return join(parameters, " ", [](const auto& parameter) {
    const std::string& value = parameter.second;
    const bool plain = !value.empty() && is_alnum_or(value, "_-.,:/");
    return parameter.first + "=" + (plain ? value : quote_escaping(value, '\''));
  });
}

// libpq pairs the lists of host, hostaddr and port by position; a single port counts for all.
std::vector<DsnHost> split_hosts(const ConninfoParameters& parameters) {
  std::map<std::string, std::vector<std::string_view>> lists;
  std::size_t count = 0;
  for (const char* name : {"host", "hostaddr", "port"}) {
    if (const auto list = parameters.find(name); list != parameters.end()) {
      lists[name] = split_at(list->second, ',');
      count = std::max(count, lists[name].size());
    }
  }
  std::vector<DsnHost> hosts;
  for (std::size_t i = 0; count > 1 && i < count; ++i) {
    ConninfoParameters one = parameters;
    one["target_session_attrs"] = "any";
    for (const auto& [name, items] : lists) one[name] = items[std::min(i, items.size() - 1)];
    std::string address = one[lists.contains("host") ? "host" : "hostaddr"];
    if (lists.contains("port")) address += ":" + one["port"];
    hosts.push_back({std::move(address), conninfo_text(one)});
  }
  return hosts;
}

}  // namespace outrider
