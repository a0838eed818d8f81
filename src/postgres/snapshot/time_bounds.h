// TimeBounds builds the SQL by which a command selects rows by their time.
//
// A column without a zone may hold the local time of any zone, so a row near a bound may lie on
// either side of it. The session must be in UTC. Pure.
#pragma once

#include <cstdint>
#include <string>

namespace outrider {

class TimeBounds {
 public:
  /// What becomes of such a row. Only a command that gives events up leaves it out.
  enum class Doubt : std::uint8_t { includes, leaves_out };

  /// `column` is SQL, and `type` its declared type.
  TimeBounds(std::string column, std::uint32_t type, Doubt doubt = Doubt::includes);

  /// `time` is a quoted literal or an expression of type timestamptz.
  std::string since(const std::string& time) const;
  std::string until(const std::string& time) const;

 private:
  std::string shifted(const std::string& time, bool to_earliest) const;

  std::string column_;
  std::uint32_t type_;
  Doubt doubt_;
};

}  // namespace outrider
