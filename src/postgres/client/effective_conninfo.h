// EffectiveConninfo finds a connection parameter wherever libpq would: in the connection string, in
// its service or in a PG variable.
//
// Nothing is connected to. It serves only keywords whose variable is PG and the keyword in
// capitals. Thread: any.
#pragma once

#include <string>

#include "postgres/client/aws_iam.h"

namespace outrider {

class EffectiveConninfo {
 public:
  explicit EffectiveConninfo(ConninfoValues values);

  /// Empty if the parameter has no value, or libpq's default.
  std::string operator[](const std::string& keyword) const;

 private:
  ConninfoValues given_;
};

}  // namespace outrider
