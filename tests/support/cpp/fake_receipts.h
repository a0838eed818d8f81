// The answers of a server with receipts, for FakePostgres. Its one table is public.outbox.
#pragma once

#include <optional>
#include <string>

#include "postgres/receipts/receipt_definition.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {

inline ReceiptDefinition fake_definition() { return {{"id"}, "created_at", "1184(-1)", {}, {}}; }

inline Answer fake_candidates() {
  return rows_answer({"schema_name", "table_name", "oid", "is_readable", "has_time_index",
                      "is_sortable", "activity", "columns"},
                     {{"public", "outbox", "7", "t", "t", "t", "7",
                       R"([["id", 20, -1, true, true], ["created_at", 1184, -1, false, true]])"}});
}

inline Answer fake_registry() {
  return rows_answer(
      {"slot", "outbox", "table_oid", "definition", "first_second", "floor_second", "renamed_from",
       "is_audit_due", "is_absent", "is_current", "awaits_earlier", "point", "absent_us"},
      {{"outrider", "public.outbox", "7", fake_definition().encode(), "0", "100", std::nullopt, "f",
        "f", "t", "f", R"({"format": 1, "key_types": "integer"})", std::nullopt}});
}

inline Answer fake_census(const std::string& present, bool has_survivors,
                          const std::string& lost_storage = {}) {
  return rows_answer(
      {"present", "fence", "has_marker", "has_survivors", "lost_storage", "has_backdated",
       "counted_from", "stayed_until", "is_unused", "now"},
      {{present, "0/10", "t", has_survivors ? "t" : "f", lost_storage, "f", "0", "0", "f", "210"}});
}

}  // namespace outrider
