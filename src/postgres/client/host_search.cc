#include "postgres/client/host_search.h"

#include <fmt/core.h>
#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "postgres/client/effective_conninfo.h"
#include "postgres/client/login_warnings.h"

namespace outrider {
namespace {

constexpr std::size_t kSilencesMax = 256;
constexpr char kDefaultServerPort[] = "5432";

struct HostSilence {
  Endpoint endpoint;
  std::chrono::milliseconds waited{0};
  std::uint64_t number = 0;
  bool is_reported = false;
};

struct HostSilences {
  std::vector<HostSilence> known;
  std::uint64_t count = 0;
};

HostSilences& host_silences() {
  thread_local HostSilences silences;
  return silences;
}

/// libpq names a host that has only an address by that, and may not name the default port.
Endpoint canonical(Endpoint endpoint) {
  if (endpoint.host.empty()) endpoint.host = endpoint.ip;
  if (endpoint.port.empty()) endpoint.port = kDefaultServerPort;
  return endpoint;
}

bool is_same_host(const Endpoint& one, const Endpoint& other) {
  return one.host == other.host && one.port == other.port;
}

/// A host that is not looked up stands for all its addresses.
bool stands_for(const Endpoint& listed, const Endpoint& tried) {
  return is_same_host(listed, tried) && (listed.ip.empty() || listed.ip == tried.ip);
}

HostSilence* silence_of(const Endpoint& listed) {
  std::vector<HostSilence>& known = host_silences().known;
  const auto found = std::ranges::find_if(
      known, [&](const HostSilence& each) { return stands_for(listed, each.endpoint); });
  return found == known.end() ? nullptr : &*found;
}

/// Empty if the lists do not match, which libpq will say.
std::vector<Endpoint> listed_endpoints(const ConninfoParameters& parameters) {
  const EffectiveConninfo effective(parameters);
  const auto list = [&effective](const char* keyword) {
    const std::string text = effective[keyword];
    const std::vector<std::string_view> items = split_at(text, ',');
    return text.empty() ? std::vector<std::string>()
                        : std::vector<std::string>(items.begin(), items.end());
  };
  std::vector<std::string> hosts = list("host");
  std::vector<std::string> ips = list("hostaddr");
  std::vector<std::string> ports = list("port");
  const std::size_t count = std::max(hosts.size(), ips.size());
  if (hosts.empty()) hosts.resize(count);
  if (ips.empty()) ips.resize(count);
  if (ports.size() <= 1) ports.resize(count, ports.empty() ? "" : std::string(ports.front()));
  std::vector<Endpoint> endpoints;
  if (hosts.size() != ips.size() || ports.size() != count) return endpoints;
  for (std::size_t i = 0; i < count; ++i) {
    endpoints.push_back(canonical({hosts[i], ports[i], ips[i]}));
  }
  return endpoints;
}

/// The host itself if it has no addresses.
std::vector<Endpoint> addresses_of(const Endpoint& listed) {
  const std::string& name = listed.ip.empty() ? listed.host : listed.ip;
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  const bool is_socket = name.empty() || name.starts_with('/') || name.starts_with('@');
  if (is_socket || ::getaddrinfo(name.c_str(), nullptr, &hints, &first) != 0) return {listed};
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(first, &::freeaddrinfo);
  std::vector<Endpoint> endpoints;
  for (const addrinfo* each = first; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> ip{};
    if (::getnameinfo(each->ai_addr, each->ai_addrlen, ip.data(), ip.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      endpoints.push_back({listed.host, listed.port, ip.data()});
    }
  }
  return endpoints.empty() ? std::vector{listed} : endpoints;
}

/// A name may have a second address that answers, or may have moved away from the silent one.
std::vector<Endpoint> with_silent_names_resolved(const std::vector<Endpoint>& listed) {
  std::vector<Endpoint> endpoints;
  for (const Endpoint& host : listed) {
    if (silence_of({host.host, host.port, ""}) == nullptr) {
      endpoints.push_back(host);
      continue;
    }
    const std::vector<Endpoint> addresses = addresses_of(host);
    endpoints.insert(endpoints.end(), addresses.begin(), addresses.end());
    if (!host.ip.empty()) continue;
    std::erase_if(host_silences().known, [&](const HostSilence& each) {
      const auto is_it = [&](const Endpoint& now) { return stands_for(now, each.endpoint); };
      return is_same_host(host, each.endpoint) && std::ranges::none_of(addresses, is_it);
    });
  }
  return endpoints;
}

/// Unlike join(), this keeps empty items at the front, since libpq pairs its lists by position.
std::string conninfo_list(const std::vector<Endpoint>& endpoints, std::string Endpoint::*member) {
  std::string list;
  for (const Endpoint& endpoint : endpoints) list += "," + endpoint.*member;
  return list.substr(1);
}

void report_silence(HostSilence& silence) {
  if (std::exchange(silence.is_reported, true)) return;
  LoginWarnings::report(
      {.summary = "PostgreSQL at " + silence.endpoint.text() +
                  " does not answer, so the other hosts are tried first",
       .detail = fmt::format("it was silent for {} ms", silence.waited.count()),
       .remedy = "no event is lost; bring that host back, or remove it from the connection string "
                 "if it is gone for good"});
}

}  // namespace

std::string Endpoint::text() const {
  const Endpoint whole = canonical(*this);
  return whole.host + ":" + whole.port + (ip.empty() || ip == whole.host ? "" : " (" + ip + ")");
}

void HostSearch::arrange(ConninfoParameters& parameters) {
  arranged_after_ = host_silences().count;
  std::vector<Endpoint> endpoints = with_silent_names_resolved(listed_endpoints(parameters));
  endpoints_ = endpoints.size();
  if (endpoints_ < 2 || std::ranges::none_of(endpoints, silence_of)) return;
  const auto rank = [this](const Endpoint& listed) {
    const auto is_it = [&](const Endpoint& tried) { return stands_for(listed, tried); };
    const HostSilence* silence = silence_of(listed);
    return std::pair(std::ranges::any_of(given_up_, is_it), silence ? silence->number : 0);
  };
  std::ranges::stable_sort(endpoints, {}, rank);
  for (const Endpoint& endpoint : endpoints) {
    if (HostSilence* silence = silence_of(endpoint)) report_silence(*silence);
  }
  parameters["host"] = conninfo_list(endpoints, &Endpoint::host);
  parameters["hostaddr"] = conninfo_list(endpoints, &Endpoint::ip);
  parameters["port"] = conninfo_list(endpoints, &Endpoint::port);
  // libpq would shuffle the list.
  if (parameters.contains("load_balance_hosts")) parameters["load_balance_hosts"] = "disable";
}

bool HostSearch::is_hopeless(const Endpoint& endpoint, std::chrono::milliseconds timeout) const {
  const Endpoint tried = canonical(endpoint);
  if (std::ranges::count(given_up_, tried) > 0) return true;
  const HostSilence* silence = endpoints_ > 1 ? silence_of(tried) : nullptr;
  return silence != nullptr && silence->number > arranged_after_ && silence->waited >= timeout;
}

// Each endpoint is given up once, so a search ends.
bool HostSearch::give_up(const Endpoint& endpoint, ConninfoParameters& parameters) {
  const Endpoint tried = canonical(endpoint);
  if (std::ranges::count(given_up_, tried) > 0) return false;
  given_up_.push_back(tried);
  arrange(parameters);
  return given_up_.size() < endpoints_;
}

void HostSearch::note_silence(const Endpoint& endpoint, std::chrono::milliseconds waited) {
  HostSilences& silences = host_silences();
  const Endpoint tried = canonical(endpoint);
  HostSilence* silence = silence_of(tried);
  if (silence == nullptr) {
    if (silences.known.size() == kSilencesMax) silences.known.erase(silences.known.begin());
    silence = &silences.known.emplace_back(HostSilence{tried});
  }
  silence->waited = waited;
  silence->number = ++silences.count;
}

void HostSearch::note_answer(const Endpoint& endpoint) {
  std::erase_if(host_silences().known, [tried = canonical(endpoint)](const HostSilence& each) {
    return each.endpoint == tried;
  });
}

bool HostSearch::are_all_silent(const ConninfoParameters& parameters) {
  const std::vector<Endpoint> endpoints = with_silent_names_resolved(listed_endpoints(parameters));
  return !endpoints.empty() && std::ranges::all_of(endpoints, silence_of);
}

}  // namespace outrider
