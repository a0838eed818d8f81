// JsonHeaders: each member of a JSON column as a header (outbox.columns.headers).
//
// Values are as in a message's `headers`. Owns the unescaped text, valid until the next add().
// Pure. Errors: `poison`, naming the column and never a header.
#pragma once

#include <string_view>
#include <vector>

#include "outrider/model/kafka_record.h"
#include "route/json_members.h"

namespace outrider {

class JsonHeaders final : private JsonHandler {
 public:
  /// Appends to `headers`, whose first is the event's id.
  Result<> add(const Field& field, std::vector<RecordHeader>& headers);
  void release() { scratch_.release(); }

 private:
  bool value(std::string_view key, const JsonValue& value) override;

  JsonScratch scratch_;
  std::vector<RecordHeader> members_;
};

}  // namespace outrider
