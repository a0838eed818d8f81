// TransformChain: the single message transforms of a connector, as far as an outbox needs them.
//
// One outbox event router; before it perhaps DecodeLogicalDecodingMessageContent, for events
// without a table; after it Kafka's RegexRouter, and anywhere its InsertHeader, any number. Owns
// the compiled patterns. Thread: loop. Errors: create() `configuration`: no router in the chain, or
// a transform that is not known here.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "core/route/topic_pattern.h"
#include "formats/debezium/connect/converter.h"
#include "formats/debezium/connect/header_literal.h"
#include "formats/debezium/outbox_router.h"

namespace outrider {

inline constexpr std::string_view kRouterClass = "io.debezium.transforms.outbox.EventRouter";
inline constexpr std::string_view kDecoderClass =
    "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent";
inline constexpr std::string_view kRegexRouterClass =
    "org.apache.kafka.connect.transforms.RegexRouter";
inline constexpr std::string_view kInsertHeaderClass =
    "org.apache.kafka.connect.transforms.InsertHeader";

class TransformChain {
 public:
  static Result<TransformChain> create(const DebeziumProperties& properties);

  /// As OutboxRouter::route, with the topic's name as the whole chain leaves it.
  Result<bool> apply(const OutboxChange& change, RoutedRecord& record);

  /// As after a restart of Debezium's task.
  void forget_schemas() { router_.forget_schemas(); }

  void release_record() { router_.release_record(); }

  const RouterOptions& options() const { return router_.options(); }

  /// Whether logical messages are events, and if so whether their null members count.
  const std::optional<bool>& decodes_messages() const { return decodes_messages_; }

  std::size_t inserted_headers() const { return inserted_.size(); }

 private:
  struct InsertedHeader {
    std::string name;
    HeaderLiteral literal;
    bool before_router = false;
  };

  explicit TransformChain(OutboxRouter router) : router_(std::move(router)) {}

  OutboxRouter router_;
  std::vector<TopicPattern> renames_;
  std::vector<InsertedHeader> inserted_;
  std::optional<bool> decodes_messages_;
};

}  // namespace outrider
