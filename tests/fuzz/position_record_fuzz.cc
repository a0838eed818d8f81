// Any bytes as a position record: an error, or a position whose history mark survives rewriting.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "core/checkpoint/position_record.h"
#include "core/checkpoint/recovery_progress.h"
#include "sinks/kafka/checkpoints/position_search.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const outrider::SlotIdentity whose{"1", "shop", "outrider", 1};
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  outrider::PositionSearch search(whose, "eu");
  if (search.take(text, text, 0)) {
    OUTRIDER_CHECK(search.has_own() || search.end_offset() == 0, "a key is no checkpoint");
  }
  if (const auto position = outrider::decode_position(text, whose)) {
    const auto again = outrider::decode_position(outrider::encode_position(*position, {}), whose);
    OUTRIDER_CHECK(again && again->point.history == position->point.history, "a mark is read back");
    OUTRIDER_CHECK(again->receipts_from == position->receipts_from, "receipts_from is read back");
    OUTRIDER_CHECK(again->point.retried_numbers == position->point.retried_numbers,
                   "a batch of dead letters is read back");
  }
  if (const auto progress = outrider::RecoveryProgress::decode(text)) {
    OUTRIDER_CHECK(outrider::RecoveryProgress::decode(progress->encode()) == progress,
                   "a recovery's progress is read back");
  }
  return 0;
}
