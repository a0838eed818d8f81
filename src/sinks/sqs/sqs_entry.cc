#include "sinks/sqs/sqs_entry.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "core/model/record_headers.h"

namespace outrider {
namespace {

constexpr std::string_view kBodyAttribute = "outrider.body";
constexpr std::string_view kKeyAttribute = "outrider.key";
constexpr std::string_view kTopicAttribute = "outrider.topic";
constexpr std::string_view kHeadersAttribute = "outrider.headers";
constexpr std::array kOwnAttributes = {kBodyAttribute, kKeyAttribute, kTopicAttribute,
                                       kHeadersAttribute};
constexpr JsonEscapes kSqsEscapes{.short_forms = "\"\\\n\r\t", .sanitize = false};

/// SQS accepts only the characters of XML 1.0.
bool is_sqs_text(std::string_view text) {
  const auto is_control = [](char c) {
    return static_cast<unsigned char>(c) < ' ' && c != '\t' && c != '\n' && c != '\r';
  };
  return std::ranges::none_of(text, is_control) && is_utf8(text) &&
         text.find("\xEF\xBF\xBE") == text.npos && text.find("\xEF\xBF\xBF") == text.npos;
}

bool is_attribute_name(std::string_view name) {
  constexpr std::size_t kNameMax = 256;
  if (name.empty() || name.size() > kNameMax || !is_alnum_or(name, "_-.")) return false;
  const std::string start = to_lower(name.substr(0, 7));
  return !name.starts_with('.') && !name.ends_with('.') && name.find("..") == name.npos &&
         !start.starts_with("aws.") && start != "amazon." &&
         std::ranges::count(kOwnAttributes, name) == 0;
}

void append_string(std::string& json, std::string_view text) {
  json += '"';
  append_json_escaped(json, text, kSqsEscapes);
  json += '"';
}

class AttributeWriter {
 public:
  void add(std::string_view name, std::string_view value) {
    if (count_++ > 0) members_ += ',';
    append_string(members_, name);
    if (is_sqs_text(value)) {
      members_ += R"(:{"DataType":"String","StringValue":)";
      append_string(members_, value);
    } else {
      members_ += R"(:{"DataType":"Binary","BinaryValue":)";
      append_string(members_, base64(value, Base64::standard));
    }
    members_ += '}';
    size_ += name.size() + std::string_view("String").size() + value.size();
  }

  std::size_t room() const { return kSqsAttributesMax - count_; }

  void append_to(SqsEntry& entry) const {
    if (count_ == 0) return;
    entry.members.append(R"(,"MessageAttributes":{)").append(members_).append("}");
    entry.size += size_;
  }

 private:
  std::string members_;
  std::size_t count_ = 0;
  std::size_t size_ = 0;
};

void write_bytes(JsonWriter& json, const std::string& name, std::string_view bytes) {
  if (is_sqs_text(bytes)) {
    json.name(name).text(bytes);
  } else {
    json.name(name + "_base64").text(base64(bytes, Base64::standard));
  }
}

/// Converts headers to message attributes, in order, up to SQS's limit. Headers that do not fit are
/// packed as JSON into the last attribute.
void add_headers(std::vector<RecordHeader> headers, bool type_yields, AttributeWriter& attributes) {
  const auto type = std::ranges::find(headers, kEventTypeHeader, &RecordHeader::name);
  const bool last_yields = type_yields && type != headers.end();
  if (last_yields) std::rotate(type, type + 1, headers.end());
  std::vector<const RecordHeader*> plain;
  for (auto header = headers.begin(); header != headers.end(); ++header) {
    if (plain.size() == attributes.room()) break;
    // If a header name repeats, only its first occurrence may get its own attribute. The others go
    // into the JSON attribute, so that consumers can restore the order of the values.
    if (!header->value.value_or("").empty() && is_attribute_name(header->name) &&
        std::ranges::find(headers.begin(), header, header->name, &RecordHeader::name) == header) {
      plain.push_back(&*header);
    }
  }
  // If only the type is left over, packing it would cost another header its attribute.
  if (last_yields && plain.size() + 1 == headers.size() &&
      std::ranges::count(plain, &headers.back()) == 0) {
    headers.pop_back();
  }
  const bool all_plain = plain.size() == headers.size();
  if (!all_plain && plain.size() == attributes.room()) plain.pop_back();
  for (const RecordHeader* header : plain) attributes.add(header->name, header->value.value_or(""));
  if (all_plain) return;

  JsonWriter rest(kSqsEscapes);
  rest.open_array();
  for (const RecordHeader& header : headers) {
    if (std::ranges::count(plain, &header) > 0) continue;
    write_bytes(rest.open_object(), "name", header.name);
    if (header.value) {
      write_bytes(rest, "value", *header.value);
    } else {
      rest.name("value").null();
    }
    rest.close_object();
  }
  attributes.add(kHeadersAttribute, rest.close_array().json());
}

void add_body(std::optional<std::string_view> value, SqsEntry& entry, AttributeWriter& attributes) {
  std::string encoded;
  if (!value || value->empty()) {
    encoded = value ? "empty" : "null";
    attributes.add(kBodyAttribute, encoded);
  } else if (!is_sqs_text(*value)) {
    encoded = base64(*value, Base64::standard);
    attributes.add(kBodyAttribute, "base64");
  }
  const std::string_view body = encoded.empty() ? value.value_or("") : encoded;
  entry.members += R"("MessageBody":)";
  append_string(entry.members, body);
  entry.size += body.size();
}

std::string group_of(const Record& record, std::string_view identity, const SqsTarget& target) {
  if (!target.config.message_group_id.empty()) return target.config.message_group_id;
  if (!record.key) return std::string(identity);
  if (is_sqs_group_id(*record.key)) return std::string(*record.key);
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(record.key->data()), record.key->size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return "sha256:" + to_hex(digest);
}

}  // namespace

SqsEntry make_sqs_entry(const Record& record, std::string_view identity, const SqsTarget& target) {
  SqsEntry entry;
  AttributeWriter attributes;
  add_body(record.value, entry, attributes);
  std::string group;
  if (target.fifo) {
    group = group_of(record, identity, target);
    append_string(entry.members.append(R"(,"MessageGroupId":)"), group);
    append_string(entry.members.append(R"(,"MessageDeduplicationId":)"), identity);
  }
  if (const std::string_view key = record.key.value_or(""); !key.empty() && key != group) {
    attributes.add(kKeyAttribute, key);
  }
  const bool queue_names_topic = target.per_topic && is_alnum_or(record.topic, "._-");
  if (!queue_names_topic && !record.topic.empty()) attributes.add(kTopicAttribute, record.topic);
  std::vector<RecordHeader> headers = record.headers;
  if (record.baggage_yields && headers.size() > attributes.room()) {
    remove_header(headers, kBaggageHeader);
  }
  add_headers(std::move(headers), record.type_header_yields, attributes);
  attributes.append_to(entry);
  return entry;
}

bool fits_sqs(const Record& record, const SqsTarget& target) {
  std::size_t bytes = record.value.value_or("").size();
  for (const RecordHeader& header : record.headers) {
    bytes += header.name.size() + header.value.value_or("").size();
  }
  if (bytes > kSqsMessageBytesMax) return false;
  // Small records need no exact measurement: encoding at most doubles the size, and adds at most 64
  // bytes per header.
  bytes += record.key.value_or("").size() + record.topic.size() + 64 * record.headers.size();
  return bytes < kSqsMessageBytesMax / 4 ||
         make_sqs_entry(record, {}, target).size <= kSqsMessageBytesMax;
}

}  // namespace outrider
