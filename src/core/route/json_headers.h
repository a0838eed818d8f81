// JsonHeaders turns each member of a JSON column into a record header (outbox.columns.headers).
//
// Strings are unescaped, null stays null, and other values keep their JSON text. Owns the unescaped
// text, valid until the next add(). Pure. Errors: `poison`, naming the column and never a header.
#pragma once

#include <string_view>
#include <vector>

#include "core/model/kafka_record.h"
#include "core/route/json_members.h"

namespace outrider {

class JsonHeaders final : private JsonHandler {
 public:
  /// Appends the JSON column's members to `headers`, whose first entry must be the event id.
  Result<> add(const Field& field, std::vector<RecordHeader>& headers);
  /// The same for a column that no option names. It must never hold an event up, so a value that
  /// is no object is ignored, and so is a member that replaces a header or that a sink refuses.
  void add_yielding(const Field& field, std::vector<RecordHeader>& headers);
  void release() { scratch_.release(); }

 private:
  bool value(std::string_view key, const JsonValue& value) override;

  JsonScratch scratch_;
  std::vector<RecordHeader> members_;
};

}  // namespace outrider
