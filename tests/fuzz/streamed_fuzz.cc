// Feeds messages, each behind its length as one byte, to StreamedTransactions.
#include <algorithm>
#include <string>

#include "base/check.h"
#include "core/decode/streamed_transactions.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using Outcome = outrider::StreamedTransactions::Outcome;
  constexpr std::size_t kBytesMax = 4'096;
  outrider::StreamedTransactions held(kBytesMax);
  outrider::ByteReader reader({reinterpret_cast<const char*>(data), size});
  while (reader.left() > 0) {
    const std::size_t length = reader.u8();
    const Outcome outcome = held.take({}, reader.bytes(std::min(length, reader.left())));
    OUTRIDER_CHECK(held.held_bytes() <= kBytesMax, "the limit holds");
    OUTRIDER_CHECK(held.has_next() == (outcome == Outcome::committed), "only a commit gives rows");
    if (outcome == Outcome::committed) {
      static_cast<void>(held.subtransactions());
      std::string types;
      while (held.has_next()) types += held.next().bytes.front();
      OUTRIDER_CHECK(types.starts_with('B') && types.ends_with('C') &&
                         types.find_first_not_of("RIUDTM", 1) == types.size() - 1,
                     "changes stand between one Begin and one Commit");
    }
    OUTRIDER_CHECK(held.empty() == (held.held_bytes() == 0), "all that was counted is freed");
  }
  return 0;
}
