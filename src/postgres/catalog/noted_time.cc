#include "postgres/catalog/noted_time.h"

#include <fmt/format.h>

#include <string_view>
#include <vector>

#include "base/text.h"

namespace outrider {

KeptTimes KeptTimes::decode(std::string_view text) {
  const std::vector<std::string_view> times = split_at(text, '~');
  if (text.empty() || (times.size() != 1 && times.size() != 3)) return {"infinity"};
  if (times.size() == 1) return {std::string(text)};
  return {std::string(times[0]), std::string(times[1]), std::string(times[2])};
}

KeptTimes NotedTime::times_for(const std::string& oid) const {
  const auto own = own_times.find(oid);
  return KeptTimes::decode(own == own_times.end() ? time : own->second);
}

std::string NotedTime::encode() const {
  std::string text = fmt::format("{}={}", column, time);
  for (const auto& [oid, own] : own_times) text += fmt::format("|{}/{}", oid, own);
  return text;
}

std::string NotedTime::encode_stamps() const {
  if (!stamps) return {};
  std::string text = "+";
  for (const auto& [oid, stamp] : *stamps) text += fmt::format(",{}:{}", oid, stamp);
  return text;
}

NotedTime take_noted_time(const std::string& noted, std::string_view stamps) {
  const std::size_t end = noted.rfind('=');
  if (end == std::string::npos) return {};
  const std::string_view times = std::string_view(noted).substr(end + 1);
  NotedTime result{noted.substr(0, end), std::string(times.substr(0, times.find('|')))};
  const std::vector<std::string_view> entries = split_at(times, '|');
  for (std::size_t i = 1; i < entries.size(); ++i) {
    const std::size_t slash = entries[i].find('/');
    if (slash == std::string_view::npos) return {};
    result.own_times.emplace(entries[i].substr(0, slash), entries[i].substr(slash + 1));
  }
  if (stamps.empty()) return result;
  result.stamps.emplace();
  const std::vector<std::string_view> tables = split_at(stamps, ',');
  for (std::size_t i = 1; i < tables.size(); ++i) {
    const std::size_t colon = tables[i].find(':');
    if (colon == std::string_view::npos) return {};
    result.stamps->emplace(tables[i].substr(0, colon), tables[i].substr(colon + 1));
  }
  return result;
}

}  // namespace outrider
