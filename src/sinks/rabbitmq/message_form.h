// MessageForm converts a record to an AMQP message: exchange, routing key, properties and body.
//
// It does no I/O and truncates nothing: a record that AMQP cannot carry gets a `poison` error.
// Invalid settings give a `configuration` error. The format is in docs/guides/sinks/rabbitmq.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "core/ports/sink.h"
#include "core/route/template_parts.h"
#include "sinks/rabbitmq/amqp_frames.h"

namespace outrider {

/// This header carries a message's delivery tag, so that a basic.return can be matched to the right
/// message when several in flight share a message id.
inline constexpr std::string_view kRabbitTagHeader = "outrider.tag";

/// A template for an exchange name or routing key, in which ${topic}, ${key} and ${header:NAME}
/// stand for parts of a record.
class NameTemplate {
 public:
  static Result<NameTemplate> parse(std::string_view option, std::string_view text);

  /// Expands the template for `record` into `name`. A missing key or header expands to nothing.
  void fill(const Record& record, std::string& name) const;
  bool names_topic() const;
  /// Returns true if the template uses ${key} or ${header:NAME}, and so can differ for each record.
  bool varies_by_row() const;

 private:
  using Kind = TemplatePart::Kind;

  std::vector<TemplatePart> parts_;
};

class MessageForm {
 public:
  static Result<MessageForm> make(const PipelineConfig& pipeline);

  /// Validates `record` and converts it to the AMQP message that append_publish() will write. The
  /// record must stay alive while the accessors and append_publish() are used.
  Expected<void, Rejection> take(const Record& record, std::size_t frame_bytes_max);

  const std::string& exchange() const { return exchange_; }
  const std::string& routing_key() const { return routing_key_; }
  std::string_view message_id() const { return amqp_text(content_.properties.message_id); }
  std::size_t body_bytes() const { return content_.body.size(); }

  /// Appends the current message as a mandatory basic.publish; call it once per take(). A nonzero
  /// `tag` is sent in the outrider.tag header.
  void append_publish(std::string& out, std::uint16_t channel, std::uint64_t tag);

  const NameTemplate& exchange_template() const { return exchange_template_; }
  const NameTemplate& routing_key_template() const { return routing_key_template_; }

 private:
  void add_header(std::string_view name, std::optional<std::string_view> value);
  void set_properties(const Record& record);

  RabbitMqConfig config_;
  bool quoted_ids_ = false;
  NameTemplate exchange_template_;
  NameTemplate routing_key_template_;

  std::string exchange_;
  std::string routing_key_;
  std::vector<amqp_table_entry_t> headers_;
  AmqpContent content_;
  std::size_t frame_bytes_max_ = kAmqpFrameBytesMax;
};

}  // namespace outrider
