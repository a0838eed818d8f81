#include "core/route/json_headers.h"

#include <algorithm>
#include <span>

namespace outrider {
namespace {

/// A header takes about a hundred bytes of memory, however short it is. A record of Kafka's default
/// size cannot hold so many.
constexpr std::size_t kHeaderMembersMax = 200'000;

}  // namespace

Result<> JsonHeaders::add(const Field& field, std::vector<RecordHeader>& headers) {
  members_.clear();
  OUTRIDER_TRY(scratch_.read(field, *this));
  const RecordHeader id = headers.front();
  for (const RecordHeader& member : members_) {
    // Reject a header name with a zero byte, at which C clients would truncate it.
    if (member.name.find('\0') != std::string_view::npos) {
      return refuse_field(field, "has a key with a zero byte in its name",
                          "give the header another name");
    }
    if (member.name != id.name) {
      headers.push_back(member);
    } else if (member.value != id.value) {
      // Reject a second, different `id` header. Consumers read the last header with a given name,
      // so they would deduplicate by the wrong id.
      return refuse_field(field, "has a member \"id\" that is not the event's id",
                          "give it another name, or list the wanted members in outbox.headers");
    }
  }
  return {};
}

void JsonHeaders::add_yielding(const Field& field, std::vector<RecordHeader>& headers) {
  constexpr std::size_t kNameBytesMax = 255;  // The limit of AMQP.
  members_.clear();
  if (!scratch_.read(field, *this)) return;
  const std::size_t named = headers.size();
  for (const RecordHeader& member : members_) {
    if (member.name.size() > kNameBytesMax || member.name.find('\0') != std::string_view::npos ||
        std::ranges::count(std::span(headers).first(named), member.name, &RecordHeader::name) > 0) {
      continue;
    }
    headers.push_back({member.name, member.value, /*yields=*/true});
  }
}

bool JsonHeaders::value(std::string_view key, const JsonValue& value) {
  if (members_.size() == kHeaderMembersMax) {
    return refuse("it has more than " + std::to_string(kHeaderMembersMax) + " members");
  }
  members_.push_back(
      {key, value.kind == JsonKind::null ? std::nullopt : std::optional(value.text)});
  return true;
}

}  // namespace outrider
