#include "commands/trace/answer_text.h"

#include <fmt/format.h>

#include "base/text.h"
#include "commands/shared/terminal/shown_text.h"

namespace outrider::trace {
namespace {

std::string number_text(const std::optional<std::int64_t>& number) {
  return number ? std::to_string(*number) : std::string();
}

}  // namespace

std::string answer_json(const EventAnswer& answer) {
  JsonWriter json;
  answer.append_to(json);
  return json.json() + "\n";
}

std::string answer_paragraph(const EventAnswer& answer) {
  std::string text =
      fmt::format("{}: {}\n", replace_all(answer.state, "_", " "), shown_text(answer.message));
  const auto add = [&text](const char* label, const std::string& value) {
    if (!value.empty()) text += fmt::format("  {:<11}{}\n", label, shown_text(value));
  };
  add("id", answer.id);
  add("type", answer.type);
  add("table", answer.table);
  add("pipeline", answer.pipeline);
  add("topic", answer.topic);
  add("partition", number_text(answer.partition));
  add("offset", number_text(answer.offset));
  add("time", answer.time);
  add("behind", answer.behind);
  add("cause", answer.cause);
  add(answer.state == event_state::kDeadLetter ? "retry" : "next", answer.command);
  return text;
}

std::string answer_line(const EventAnswer& answer) {
  std::string text =
      fmt::format("{:<24}  {:<11}", answer.time, replace_all(answer.state, "_", " "));
  for (const std::string* field : {&answer.pipeline, &answer.id, &answer.type, &answer.topic}) {
    text += "  " + (field->empty() ? "-" : shown_text(*field));
  }
  if (answer.offset) {
    text += fmt::format("  partition {} offset {}", number_text(answer.partition), *answer.offset);
  }
  if (answer.number) text += fmt::format("  number {}", *answer.number);
  if (!answer.reason.empty()) text += fmt::format("  ({})", answer.reason);
  return text + "\n";
}

}  // namespace outrider::trace
