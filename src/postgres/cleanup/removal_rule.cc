#include "postgres/cleanup/removal_rule.h"

namespace outrider {
namespace {

std::string sql_and(const std::string& a, const std::string& b) {
  if (a == "false" || b == "true") return a;
  return b == "false" || a == "true" ? b : "(" + a + " AND " + b + ")";
}

std::string sql_or(const std::string& a, const std::string& b) {
  if (a == "true" || b == "false") return a;
  return b == "true" || a == "false" ? b : "(" + a + " OR " + b + ")";
}

std::string sql_not(const std::string& a) {
  if (a == "true") return "false";
  return a == "false" ? "true" : "(NOT " + a + ")";
}

}  // namespace

std::string removal_condition(std::span<const RowEvidence> pipelines, bool needs_inference,
                              const std::string& inferred) {
  std::string none_owes = "true";
  std::string has_any_receipt = "false";
  std::string receipts_suffice = needs_inference ? "false" : "true";
  for (const RowEvidence& each : pipelines) {
    const std::string is_done = sql_or(each.has_receipt, sql_not(each.is_selected));
    has_any_receipt = sql_or(has_any_receipt, each.has_receipt);
    if (each.unreceipted != Unreceipted::all_inferred) {
      none_owes = sql_and(none_owes, sql_or(is_done, each.is_earlier));
    }
    if (each.unreceipted != Unreceipted::earlier_go) {
      receipts_suffice = sql_and(receipts_suffice, is_done);
    }
  }
  return sql_and(none_owes, sql_or(sql_and(has_any_receipt, receipts_suffice), inferred));
}

}  // namespace outrider
