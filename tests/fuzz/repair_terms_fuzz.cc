// Any control request as the arguments of `repair.start`: the terms that are accepted are written
// and read back as the same terms.
#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>

#include "base/check.h"
#include "service/admin/repair_commands.h"
#include "service/control/control_request.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace outrider;
  std::string text(reinterpret_cast<const char*>(data), size);
  const Result<ControlRequest> request = parse_control_request(text);
  if (!request) return 0;
  const Result<RepairTerms> terms = repair_terms_of(request->arguments);
  if (!terms) {
    OUTRIDER_CHECK(terms.error().kind == ErrorKind::configuration, "bad terms are the client's");
    return 0;
  }
  OUTRIDER_CHECK(terms->delivered_until >= WallTime(), "the time has not overflowed");
  const auto members = [](const RepairTerms& each) {
    return std::tie(each.slot_loss, each.owes_snapshot, each.has_receipts, each.has_checkpoint,
                    each.delivered_until, each.vouched);
  };
  const Result<RepairTerms> again = repair_terms_of(repair_arguments(*terms));
  OUTRIDER_CHECK(again && members(*again) == members(*terms), "terms survive a round trip");
  return 0;
}
