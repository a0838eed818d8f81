#include "core/route/envelope.h"

#include <algorithm>
#include <set>

#include "base/json.h"

namespace outrider {
namespace {

constexpr char kPayload[] = "payload";

bool is_number_type(std::uint32_t type) {
  return type == kInt2Oid || type == kInt4Oid || type == kInt8Oid || type == kNumericOid ||
         type == kFloat4Oid || type == kFloat8Oid;
}

/// PostgreSQL's numbers are JSON's, but for NaN and Infinity.
bool is_finite(std::string_view text) {
  text.remove_prefix(text.starts_with('-') ? 1 : 0);
  return !text.empty() && text.front() >= '0' && text.front() <= '9';
}

}  // namespace

Result<Envelope> Envelope::create(const std::vector<HeaderColumn>& members) {
  Envelope envelope;
  std::set<std::string> names = {kPayload};
  for (const HeaderColumn& member : members) {
    const std::string name = sent_name(member);
    if (member.column.empty() || !names.insert(name).second) {
      return fail(ErrorKind::configuration,
                  member.column.empty()
                      ? "outbox.envelope has an entry without a column"
                      : "outbox.envelope has two members \"" + name + "\", one may be the payload",
                  "write `column:name` with another name");
    }
    envelope.names_.push_back("," + json_quoted(name) + ":");
  }
  return envelope;
}

Result<> Envelope::begin(const Field& payload) {
  text_ = "{\"payload\":";
  reserve_if_large(text_, payload.value.text);
  return value(payload);
}

Result<> Envelope::add(std::size_t member, const Field& field) {
  text_ += names_[member];
  return value(field);
}

std::string_view Envelope::end() {
  text_ += '}';
  return text_;
}

Result<> Envelope::value(const Field& field) {
  OUTRIDER_TRY(const std::optional<std::string_view> text, field_text(field));
  const std::uint32_t type = field.column.type_oid;
  if (!text) {
    text_ += "null";
  } else if (type == kJsonOid || type == kJsonbOid || (is_number_type(type) && is_finite(*text))) {
    text_ += *text;
  } else if (type == kBoolOid) {
    text_ += *text == "t" ? "true" : "false";
  } else {
    text_ += '"';
    append_json_escaped(text_, *text);
    text_ += '"';
  }
  return {};
}

}  // namespace outrider
