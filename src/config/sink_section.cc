#include "config/sink_section.h"

#include "config/sink_options.h"

namespace outrider {

SinkSection sink_section_of(PipelineConfig config) {
  SinkSection section;
  for (const Option& option : options_of(config.sink()).rows) {
    const Field field = option.field({.pipeline = &config});
    bool empty = false;
    if (const auto* text = std::get_if<std::string*>(&field)) {
      empty = (*text)->empty();
    } else if (const auto* secret = std::get_if<SecretText*>(&field)) {
      empty = (*secret)->empty();
      section.secrets.push_back(**secret);
    } else if (const auto* map = std::get_if<std::map<std::string, SecretText>*>(&field)) {
      for (const auto& entry : **map) section.secrets.push_back(entry.second);
    }
    if (empty && option.rule.required) section.complete = false;
  }
  return section;
}

}  // namespace outrider
