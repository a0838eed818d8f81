// Words a proposed option as the flag that sets it, so that a hint can be pasted into a command.
//
// Pure.
#pragma once

#include <string>

#include "base/text.h"
#include "config/config.h"

namespace outrider {

inline std::string proposed_setting(const PipelineConfig& pipeline, const std::string& option,
                                    const std::string& value) {
  const std::string name = pipeline.name.empty() ? "0" : pipeline.name;
  return "--set " + shell_word("pipelines." + name + "." + option + "=" + value);
}

}  // namespace outrider
