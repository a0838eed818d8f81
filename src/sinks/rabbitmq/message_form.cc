#include "sinks/rabbitmq/message_form.h"

#include <algorithm>
#include <utility>

#include "base/utf8.h"

namespace outrider {
namespace {

/// The size of the outrider.tag header, which is added when messages in flight share an id. The
/// space is always reserved, so that whether a record fits in a frame never depends on other
/// messages.
constexpr std::size_t kTagHeaderBytes = 1 + kRabbitTagHeader.size() + 1 + 4 + 20;

const RecordHeader* last_header(const Record& record, std::string_view name) {
  const auto found =
      std::find_if(record.headers.rbegin(), record.headers.rend(),
                   [name](const RecordHeader& header) { return header.name == name; });
  return found == record.headers.rend() ? nullptr : &*found;
}

std::string_view header_text(const Record& record, std::string_view name) {
  const RecordHeader* header = last_header(record, name);
  return header == nullptr ? std::string_view() : header->value.value_or(std::string_view());
}

/// Whether the sink sends a header of its own under that name.
bool is_displaced(const Record& record, std::string_view name) {
  return name == kRabbitTagHeader ||
         (name == "outrider.CC" && last_header(record, "CC") != nullptr) ||
         (name == "outrider.BCC" && last_header(record, "BCC") != nullptr);
}

tl::unexpected<Rejection> name_too_long(const std::string& what, std::size_t size,
                                        std::string hint) {
  return tl::unexpected(
      Rejection{{ErrorKind::poison,
                 what + " has " + std::to_string(size) + " bytes, and AMQP takes at most 255",
                 std::move(hint), "NAME_TOO_LONG"}});
}

}  // namespace

Result<NameTemplate> NameTemplate::parse(std::string_view option, std::string_view text) {
  NameTemplate made;
  OUTRIDER_TRY(made.parts_, parse_template_parts(option, text, Kind::key));
  std::string shortest;
  made.fill({}, shortest);
  if (shortest.size() > kAmqpNameBytesMax) {
    return fail(ErrorKind::configuration, std::string(option) + " has more than 255 bytes",
                "shorten it: AMQP takes no more");
  }
  return made;
}

void NameTemplate::fill(const Record& record, std::string& name) const {
  name.clear();
  for (const TemplatePart& part : parts_) {
    if (part.kind == Kind::text) name += part.text;
    if (part.kind == Kind::topic) name += record.topic;
    if (part.kind == Kind::key && record.key) name += *record.key;
    if (part.kind == Kind::header) name += header_text(record, part.text);
  }
}

bool NameTemplate::names_topic() const {
  return std::ranges::count(parts_, Kind::topic, &TemplatePart::kind) > 0;
}

bool NameTemplate::varies_by_row() const {
  return std::ranges::any_of(parts_, [](const TemplatePart& part) {
    return part.kind == Kind::key || part.kind == Kind::header;
  });
}

Result<MessageForm> MessageForm::make(const PipelineConfig& pipeline) {
  const RabbitMqConfig& config = pipeline.rabbitmq;
  for (const auto& [option, text] :
       {std::pair("vhost", &config.vhost), std::pair("key_header", &config.key_header),
        std::pair("content_type", &config.content_type)}) {
    if (text->size() <= kAmqpNameBytesMax) continue;
    return fail(ErrorKind::configuration,
                std::string("rabbitmq.") + option + " has more than 255 bytes",
                "shorten it: AMQP takes no more");
  }
  MessageForm form;
  form.config_ = config;
  form.quoted_ids_ = pipeline.route.router == RouterKind::debezium;
  OUTRIDER_TRY(form.exchange_template_, NameTemplate::parse("rabbitmq.exchange", config.exchange));
  OUTRIDER_TRY(form.routing_key_template_,
               NameTemplate::parse("rabbitmq.routing_key", config.routing_key));
  if (!pipeline.dead_letters.topic.empty() && !form.exchange_template_.names_topic() &&
      !form.routing_key_template_.names_topic()) {
    return fail(ErrorKind::configuration,
                "with dead_letters.topic, dead letters would be routed like events",
                "name ${topic} in rabbitmq.exchange or rabbitmq.routing_key, or use the table");
  }
  return form;
}

void MessageForm::add_header(std::string_view name, std::optional<std::string_view> value) {
  // Rename CC and BCC: RabbitMQ reads these headers as extra routing keys, and closes the channel
  // if they are strings.
  if (name == "CC") name = "outrider.CC";
  if (name == "BCC") name = "outrider.BCC";
  amqp_table_entry_t entry = amqp_text_entry(name, value.value_or(std::string_view()));
  if (!value) entry.value.kind = AMQP_FIELD_KIND_VOID;
  if (value && !is_utf8(*value)) entry.value.kind = AMQP_FIELD_KIND_BYTES;
  headers_.push_back(entry);
  content_.property_bytes += 1 + name.size() + 1 + (value ? 4 + value->size() : 0);
}

void MessageForm::set_properties(const Record& record) {
  amqp_basic_properties_t& properties = content_.properties;
  properties._flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_HEADERS_FLAG;
  properties.delivery_mode = AMQP_DELIVERY_PERSISTENT;
  content_.property_bytes += 1 + 4;
  const auto set_text = [&](amqp_flags_t flag, amqp_bytes_t& property, std::string_view text) {
    if (text.empty()) return;
    properties._flags |= flag;
    property = amqp_view(text);
    content_.property_bytes += 1 + text.size();
  };
  std::string_view id = header_text(record, "id");
  // Strip the quotes from the event id: in Debezium Server's format, header values are JSON.
  if (quoted_ids_ && id.size() > 2 && id.starts_with('"') && id.ends_with('"')) {
    id = id.substr(1, id.size() - 2);
  }
  set_text(AMQP_BASIC_MESSAGE_ID_FLAG, properties.message_id, id);
  set_text(AMQP_BASIC_CONTENT_TYPE_FLAG, properties.content_type, config_.content_type);
  if (record.timestamp_ms > 0) {
    properties._flags |= AMQP_BASIC_TIMESTAMP_FLAG;
    properties.timestamp = static_cast<std::uint64_t>(record.timestamp_ms / 1000);
    content_.property_bytes += 8;
  }
}

Expected<void, Rejection> MessageForm::take(const Record& record, std::size_t frame_bytes_max) {
  frame_bytes_max_ = frame_bytes_max;
  exchange_template_.fill(record, exchange_);
  routing_key_template_.fill(record, routing_key_);
  content_ = {};
  content_.body = record.value.value_or(config_.null_body);
  set_properties(record);
  if (exchange_.size() > kAmqpNameBytesMax) {
    return name_too_long("the exchange's name", exchange_.size(), "change rabbitmq.exchange");
  }
  if (routing_key_.size() > kAmqpNameBytesMax) {
    return name_too_long("the routing key", routing_key_.size(), "change rabbitmq.routing_key");
  }
  if (message_id().size() > kAmqpNameBytesMax) {
    return name_too_long("the event id", message_id().size(), "write shorter ids");
  }
  headers_.clear();
  for (const RecordHeader& header : record.headers) {
    if (header.name.size() > kAmqpNameBytesMax) {
      return name_too_long("a header's name", header.name.size(), "write shorter names");
    }
    if (!is_displaced(record, header.name)) add_header(header.name, header.value);
  }
  if (record.key && !config_.key_header.empty() && !is_displaced(record, config_.key_header) &&
      last_header(record, config_.key_header) == nullptr) {
    add_header(config_.key_header, record.key);
  }
  const std::size_t room = frame_bytes_max - kAmqpHeaderFrameBytes - kTagHeaderBytes;
  if (content_.property_bytes <= room) return {};
  return tl::unexpected(
      Rejection{{ErrorKind::poison,
                 "key and headers take " + std::to_string(content_.property_bytes) +
                     " bytes, and an AMQP frame has room for " + std::to_string(room),
                 "move large values into the payload", "HEADERS_TOO_LARGE"},
                RejectReason::too_large});
}

void MessageForm::append_publish(std::string& out, std::uint16_t channel, std::uint64_t tag) {
  const std::string tag_text = tag == 0 ? std::string() : std::to_string(tag);
  if (tag != 0) add_header(kRabbitTagHeader, tag_text);
  content_.properties.headers = {static_cast<int>(headers_.size()), headers_.data()};
  amqp_basic_publish_t publish = {};
  publish.exchange = amqp_view(exchange_);
  publish.routing_key = amqp_view(routing_key_);
  publish.mandatory = 1;
  append_amqp_method(out, channel, AMQP_BASIC_PUBLISH_METHOD, publish,
                     exchange_.size() + routing_key_.size());
  append_amqp_content(out, channel, content_, frame_bytes_max_);
}

}  // namespace outrider
