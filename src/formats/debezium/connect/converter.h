// Converter: a key, value or header of Kafka Connect becomes the bytes that Kafka gets.
//
// Made from the connector's own keys (`value.converter`, `value.converter.schemas.enable`). Owns
// the memory of the last bytes and of schemas already written. Thread: loop. Errors: convert()
// `poison`, where Debezium's task would end. Limit: kSchemasMax schemas are remembered as text.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "core/route/schema_ids.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

using DebeziumProperties = std::map<std::string, std::string>;

class Converter {
 public:
  static constexpr std::size_t kSchemasMax = 1'000;

  enum class Role : std::uint8_t { key, value, header };

  virtual ~Converter() = default;

  /// Of the record that is converted next; the view has to last until then.
  virtual void set_topic(std::string_view /*topic*/) {}

  /// Nothing is a null of Kafka. The view is of `value` or of own memory, until the next call.
  virtual Result<std::optional<std::string_view>> convert(const ConnectSchemaPtr& schema,
                                                          const ConnectValue& value) = 0;

  /// The same for a string that no ConnectValue has to hold; the view may be of `text`. Nothing:
  /// use convert().
  virtual std::optional<std::string_view> convert_text(const ConnectSchemaPtr& /*schema*/,
                                                       std::string_view /*text*/) {
    return std::nullopt;
  }

  /// The last bytes are no longer needed: frees them if they are large.
  virtual void release() {}
};

}  // namespace outrider
