#include "formats/debezium/message_content.h"

#include <optional>
#include <utility>

#include "formats/debezium/connect/json_expansion.h"

namespace outrider {

Result<ConnectStruct> decode_message_content(std::string_view content, bool with_nulls) {
  JsonRules rules;
  rules.nulls_as_bytes = with_nulls;
  Result<ExpandedJson> decoded = expand_json(content, std::nullopt, rules);
  if (!decoded) {
    return fail(ErrorKind::poison,
                "the content of a logical message is no event: " + decoded.error().message,
                "write it as one JSON object with id, aggregatetype, aggregateid and payload");
  }
  return std::get<ConnectStruct>(std::move(decoded->value.data));
}

}  // namespace outrider
