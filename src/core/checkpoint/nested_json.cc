#include "core/checkpoint/nested_json.h"

#include <optional>

namespace outrider {
namespace {

class NestedMember final : public JsonHandler {
 public:
  explicit NestedMember(std::string_view name) : name_(name) {}

  bool value(std::string_view key, const JsonValue& value) override {
    if (key == name_) text = value.text;
    return true;
  }

  std::string text;

 private:
  std::string_view name_;
};

}  // namespace

void write_nested(JsonWriter& json, std::string_view name, std::string_view text) {
  if (text.empty()) return;
  const std::optional<JsonDom> parsed = JsonDom::parse(text);
  json.name(name);
  parsed && parsed->kind() == JsonKind::object ? json.raw(text) : json.text(text);
}

std::string read_nested(std::string_view object, std::string_view name) {
  NestedMember member(name);
  std::string scratch;
  return read_json_object(object, scratch, member) ? std::string() : std::move(member.text);
}

}  // namespace outrider
