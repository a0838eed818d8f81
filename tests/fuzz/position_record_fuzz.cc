// Any bytes as a position record: an error, or a position whose history mark survives rewriting.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "outrider/base/check.h"
#include "sinks/kafka/checkpoints/position_record.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const outrider::SlotIdentity whose{"1", "shop", "outrider", 1};
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto position = outrider::decode_position(text, whose)) {
    const auto again = outrider::decode_position(outrider::encode_position(*position, {}), whose);
    OUTRIDER_CHECK(again && again->point.history == position->point.history, "a mark is read back");
  }
  return 0;
}
