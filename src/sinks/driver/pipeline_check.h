// PipelineCheck: what an offline validation of a pipeline's settings has found.
//
// Missing secrets are listed separately, because check-config may run on a machine without them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

struct PipelineCheck {
  /// Appends the error of a failed check to `problems`.
  void add(Result<> checked);

  /// Returns the resolved `value` of `secret`, or records why it could not be resolved.
  std::optional<std::string> resolved(const SecretText& secret, Result<std::string> value);

  std::vector<Error> problems;
  /// The errors for secrets whose environment variable or file does not exist.
  std::vector<Error> missing_secrets;
};

}  // namespace outrider
