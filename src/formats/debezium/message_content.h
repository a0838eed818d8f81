// The content of a logical message as a row of an outbox: what Debezium's
// DecodeLogicalDecodingMessageContent gives to the outbox router.
//
// The row's schema has no name, and every member may be null. Pure. Errors: `poison` where the
// content is no JSON object, or one whose arrays cannot be typed: Debezium's task ends there.
#pragma once

#include <string_view>

#include "base/result.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

/// `with_nulls`: fields.null.include; else members that are null are left out.
Result<ConnectStruct> decode_message_content(std::string_view content, bool with_nulls);

}  // namespace outrider
