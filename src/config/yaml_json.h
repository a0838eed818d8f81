// Converts YAML to JSON, so that code that reads other programs' files need only handle JSON.
//
// Scalars become strings; merge keys are applied, and yes, no, on and off without quotes are true
// and false, as Kubernetes reads them. Pure. Errors and limits: those of config/yaml.h.
#pragma once

#include <string>

#include "base/result.h"

namespace outrider {

/// Returns a JSON array with one element per YAML document.
Result<std::string> yaml_as_json(const std::string& text);

}  // namespace outrider
