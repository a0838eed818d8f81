// SQL from the files in sql/, embedded at build time so that `outrider init` installs the same.
//
// Each text is what stands between the lines "-- begin of objects" and "-- end of objects".
#pragma once

#include <string>
#include <string_view>

namespace outrider {

extern const std::string_view kDeadLetterObjects;    ///< sql/dead_letters.sql
extern const std::string_view kEventTriggerObjects;  ///< sql/event_trigger.sql
extern const std::string_view kMessageObjects;       ///< sql/messages.sql

/// For a script that adds the semicolon itself.
inline std::string without_last_semicolon(std::string_view objects) {
  return std::string(objects.substr(0, objects.rfind(';')));
}

}  // namespace outrider
