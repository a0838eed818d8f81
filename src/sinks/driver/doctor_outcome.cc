#include "outrider/sinks/driver/doctor_outcome.h"

#include <array>
#include <cstdio>

namespace outrider {

const char* to_string(Verdict verdict) {
  switch (verdict) {
    case Verdict::pass:
      return "pass";
    case Verdict::warn:
      return "warn";
    case Verdict::fail:
      return "fail";
    case Verdict::not_applicable:
      return "not applicable";
  }
  return "fail";
}

const char* to_string(FixKind kind) {
  switch (kind) {
    case FixKind::none:
      return "none";
    case FixKind::sql:
      return "sql";
    case FixKind::subscriber_sql:
      return "subscriber_sql";
    case FixKind::shell:
      return "shell";
    case FixKind::config:
      return "config";
  }
  return "none";
}

std::string size_text(std::int64_t bytes) {
  constexpr std::array<const char*, 5> kUnits = {"bytes", "kB", "MB", "GB", "TB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  while (value >= 1024 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), unit == 0 || value >= 100 ? "%.0f %s" : "%.1f %s", value,
                kUnits[unit]);
  return text.data();
}

}  // namespace outrider
