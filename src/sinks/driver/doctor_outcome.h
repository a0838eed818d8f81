// The result of one check of `outrider doctor`: a verdict, a finding and a fix.
//
// The database checks and the sinks' checks share these types. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/result.h"

namespace outrider {

enum class Verdict : std::uint8_t { pass, warn, fail, not_applicable };
const char* to_string(Verdict verdict);

enum class FixKind : std::uint8_t {
  none,
  sql,             ///< SQL that an administrator runs in the pipeline's database.
  subscriber_sql,  ///< SQL to run on each logical replication subscriber of the database.
  shell,           ///< The fix is a shell command.
  config,          ///< The fix is an "option: value" line for the relay's configuration file.
};
const char* to_string(FixKind kind);

struct Fix {
  FixKind kind = FixKind::none;
  std::string text;  ///< The exact command or setting; SQL has no final semicolon.
  /// Advice to read before applying the fix, or the whole fix if there is no command.
  std::string note;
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

}  // namespace outrider
