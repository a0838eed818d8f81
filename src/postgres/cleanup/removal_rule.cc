#include "postgres/cleanup/removal_rule.h"

namespace outrider {
namespace {

std::string sql_not(const std::string& a) {
  if (a == "true") return "false";
  return a == "false" ? "true" : "(NOT " + a + ")";
}

}  // namespace

std::string sql_and(const std::string& a, const std::string& b) {
  if (a == "false" || b == "true") return a;
  return b == "false" || a == "true" ? b : "(" + a + " AND " + b + ")";
}

std::string sql_or(const std::string& a, const std::string& b) {
  if (a == "true" || b == "false") return a;
  return b == "true" || a == "false" ? b : "(" + a + " OR " + b + ")";
}

std::string removal_condition(std::span<const RowEvidence> readers) {
  std::string none_owes = "true";
  for (const RowEvidence& each : readers) {
    none_owes = sql_and(none_owes, sql_or(each.is_sent, sql_not(each.is_selected)));
  }
  return none_owes;
}

}  // namespace outrider
