#include "sinks/driver/doctor_outcome.h"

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

}  // namespace outrider
