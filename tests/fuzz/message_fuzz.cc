// A logical message's content through the mapper, and the same bytes as the text of a stored row.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "core/route/raw_row.h"
#include "core/route/record_mapper.h"

using namespace outrider;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::unique_ptr<RecordMapper> mapper = [] {
    OutboxConfig outbox;
    outbox.messages.prefixes = {"outrider"};
    RouteConfig route;
    route.topic = "t";
    return std::move(make_record_mapper(outbox, route).value());
  }();
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  // Of exactly the message's size: the byte behind it belongs to nobody.
  const auto content = std::make_unique<char[]>(size);
  text.copy(content.get(), size);
  MappedRow row;
  const auto mapped = mapper->map_message(
      LogicalMessage{true, Lsn::from_wire(1), "outrider", {content.get(), size}}, RowContext{},
      row);
  volatile std::size_t sink = 0;
  if (mapped) {
    OUTRIDER_CHECK(*mapped != MapOutcome::not_outbox, "its prefix is ours");
    for (const RecordHeader& header : row.record.headers) {
      for (const char byte : header.value.value_or(header.name)) {
        sink = sink + static_cast<unsigned char>(byte);
      }
    }
  } else {
    OUTRIDER_CHECK(mapped.error().kind == ErrorKind::poison && !mapped.error().hint.empty(),
                   "a mapper's error is poison and says what to do");
  }
  if (const auto stored = RawRow::decode(std::string(text)); stored && (*stored)->message()) {
    OUTRIDER_CHECK(
        RawRow::decode(encode_raw_row(*(*stored)->message(), (*stored)->annotations())).has_value(),
        "what was read can be written and read again");
  }
  return 0;
}
