// PipelineCheck: what an offline validation of a pipeline's settings has found.
//
// Missing secrets are listed separately, because check-config may run on a machine without them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

struct PipelineCheck {
  /// Records the error, if there is one.
  void add(Result<> checked);

  /// Returns the resolved `value` of `secret`, or records why it could not be resolved.
  std::optional<std::string> resolved(const SecretText& secret, Result<std::string> value);

  std::vector<Error> problems;
  std::vector<Error> missing_secrets;  ///< Environment variables and files that do not exist.
};

}  // namespace outrider
