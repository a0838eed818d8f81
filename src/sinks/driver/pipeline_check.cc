#include "sinks/driver/pipeline_check.h"

#include <utility>

#include "config/secrets.h"

namespace outrider {

void PipelineCheck::add(Result<> checked) {
  if (!checked) {
    problems.push_back(std::move(checked).error());
  }
}

std::optional<std::string> PipelineCheck::resolved(const SecretText& secret,
                                                   Result<std::string> value) {
  if (value) {
    return std::move(*value);
  }
  if (check_references(secret)) {
    missing_secrets.push_back(std::move(value).error());
  } else {
    problems.push_back(std::move(value).error());
  }
  return std::nullopt;
}

}  // namespace outrider
