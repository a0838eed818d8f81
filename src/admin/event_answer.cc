#include "admin/event_answer.h"

#include <utility>

#include "outrider/base/parse_number.h"

namespace outrider {
namespace {

constexpr std::pair<const char*, std::string EventAnswer::*> kAnswerTexts[] = {
    {"state", &EventAnswer::state},     {"reason", &EventAnswer::reason},
    {"message", &EventAnswer::message}, {"pipeline", &EventAnswer::pipeline},
    {"table", &EventAnswer::table},     {"type", &EventAnswer::type},
    {"topic", &EventAnswer::topic},     {"time", &EventAnswer::time},
    {"behind", &EventAnswer::behind},   {"cause", &EventAnswer::cause},
    {"command", &EventAnswer::command}, {"source", &EventAnswer::source},
};

constexpr std::pair<const char*, std::optional<std::int64_t> EventAnswer::*> kAnswerNumbers[] = {
    {"partition", &EventAnswer::partition},
    {"offset", &EventAnswer::offset},
    {"number", &EventAnswer::number},
};

}  // namespace

void EventAnswer::set(std::string new_state, std::string new_reason, std::string new_message) {
  state = std::move(new_state);
  reason = std::move(new_reason);
  message = std::move(new_message);
}

void EventAnswer::append_to(JsonWriter& json) const {
  json.open_object().name("id").text(id);
  for (const auto& [name, member] : kAnswerTexts) {
    if (!(this->*member).empty()) json.name(name).text(this->*member);
  }
  for (const auto& [name, member] : kAnswerNumbers) {
    if (const std::optional<std::int64_t>& value = this->*member) json.name(name).number(*value);
  }
  json.close_object();
}

EventAnswer EventAnswer::from(const JsonDom& json) {
  EventAnswer answer;
  answer.id = json["id"].text();
  for (const auto& [name, member] : kAnswerTexts) answer.*member = json[name].text();
  for (const auto& [name, member] : kAnswerNumbers) {
    answer.*member = parse_number<std::int64_t>(json[name].text());
  }
  return answer;
}

}  // namespace outrider
