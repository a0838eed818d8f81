// Any text as a connection string: its passwords are found for masking and its references for
// filling in, never a crash; and without AWS parameters it reaches libpq unchanged.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "config/config.h"
#include "config/secrets.h"
#include "postgres/client/aws_iam.h"
#include "postgres/client/conninfo.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  (void)outrider::mask_conninfo(text);
  (void)outrider::resolve_with_stand_ins(outrider::SecretText{text});
  outrider::ConninfoValues own;
  const std::string rest = outrider::split_aws_parameters(text, own);
  OUTRIDER_CHECK(!own.empty() || rest == text, "only AWS parameters are taken out");
  (void)outrider::parse_conninfo(text, "dsn");
  return 0;
}
