// MessageReader: the JSON object of a logical message, taken apart into what a record needs.
//
// Members are known by the names that an outbox table's columns have. Owns the unescaped text; what
// it hands out are views of that and of the message, valid until the next read(). Pure. Errors:
// `poison` with the byte position and never any content. Limit: kJsonDepthMax.
// What each member becomes: docs/reference/records.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/large_buffers.h"
#include "base/result.h"
#include "core/model/kafka_record.h"

namespace outrider {

class MessageReader final : private JsonHandler {
 public:
  struct Member {
    std::optional<std::string_view> text;  ///< Nothing: null, or not there.
    bool present = false;
    std::size_t rank = 0;  ///< Of its name among the names for the same thing.
  };
  struct Parts {
    Member id;
    Member event_type;
    Member aggregate_type;
    Member aggregate_id;
    Member payload;
    Member routed;  ///< The member that route.by names, if that is none of the above.
    std::vector<RecordHeader> headers;
    bool annotates = false;  ///< It is no event: `headers` are for the events that follow.
  };

  explicit MessageReader(std::string route_by) : route_by_(std::move(route_by)) {}

  Result<> read(std::string_view content);
  const Parts& parts() const { return parts_; }
  /// False for a part that is a view of the message.
  bool owns(std::string_view part) const;
  void release() { release_if_large(scratch_); }

 private:
  bool enter(std::string_view key, JsonKind kind) override;
  bool value(std::string_view key, const JsonValue& value) override;
  bool leave(JsonKind kind, unsigned size) override;
  bool begin_headers(std::string_view key);

  std::string route_by_;
  std::string_view content_;
  std::string scratch_;
  Parts parts_;
  bool in_headers_ = false;
};

}  // namespace outrider
