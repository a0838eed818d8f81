// The result of one check of `outrider doctor`: a verdict, a finding and a fix.
//
// The database checks and the sinks' checks share these types. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "outrider/base/result.h"

namespace outrider {

enum class Verdict : std::uint8_t { pass, warn, fail, not_applicable };
const char* to_string(Verdict verdict);

/// How a fix is to be carried out.
enum class FixKind : std::uint8_t {
  none,
  sql,             ///< Run in psql, connected to the pipeline's database as an administrator.
  subscriber_sql,  ///< Run in psql, on each subscriber of a publication of that database.
  shell,           ///< A command line.
  config,          ///< "option: value", to be set in the configuration.
};
const char* to_string(FixKind kind);

struct Fix {
  FixKind kind = FixKind::none;
  std::string text;  ///< Exactly what to run or to set; without the last semicolon.
  std::string note;  ///< What to know before it, or all there is to say.
};

struct Outcome {
  Verdict verdict = Verdict::pass;
  std::string found;
  Fix fix = {};
};

struct Check {
  int number = 0;
  std::string group;
  std::string name;
  Outcome outcome;
};

inline Outcome passed(std::string found) { return {Verdict::pass, std::move(found)}; }
inline Outcome skipped(std::string why) { return {Verdict::not_applicable, std::move(why)}; }

inline Outcome failed_with_hint(const Error& error) {
  return {Verdict::fail, error.message, {FixKind::none, {}, error.hint}};
}

/// "13 kB", "4.2 GB".
std::string size_text(std::int64_t bytes);

}  // namespace outrider
