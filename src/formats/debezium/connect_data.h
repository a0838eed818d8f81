// Kafka Connect's data model: schemas, and the values that belong to them.
//
// Debezium turns each column into a value with a schema, and everything after it (router,
// converters) works on these. So does this room, to give the same bytes. Plain data, compared by
// value; schemas are built once for a table and shared, never changed. A value holds its text, so
// it may outlive the row; assigning to a value of the same kind reuses its memory. No errors, no
// limits of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace outrider {

enum class ConnectType : std::uint8_t {
  int8,
  int16,
  int32,
  int64,
  float32,
  float64,
  boolean,
  string,
  bytes,
  array,
  map,
  structure,
};

/// Names of Connect's own logical types, whose values are no plain int32, int64 or bytes.
inline constexpr std::string_view kConnectDecimal = "org.apache.kafka.connect.data.Decimal";
inline constexpr std::string_view kConnectDate = "org.apache.kafka.connect.data.Date";
inline constexpr std::string_view kConnectTime = "org.apache.kafka.connect.data.Time";
inline constexpr std::string_view kConnectTimestamp = "org.apache.kafka.connect.data.Timestamp";

struct ConnectValue;
struct ConnectSchema;
using ConnectSchemaPtr = std::shared_ptr<const ConnectSchema>;

struct ConnectField {
  std::string name;
  ConnectSchemaPtr schema;

  bool operator==(const ConnectField& other) const;
};

struct ConnectSchema {
  ConnectType type = ConnectType::string;
  bool optional = false;
  std::optional<std::string> name = {};  ///< A logical type (io.debezium.data.Json) or a struct's.
  std::optional<std::int32_t> version = {};
  std::optional<std::string> doc = {};  ///< JsonConverter writes it behind the version.
  std::vector<std::pair<std::string, std::string>> parameters = {};  ///< In the order of setting.
  std::shared_ptr<const ConnectValue> default_value = {};  ///< Nothing: there is no default.
  std::vector<ConnectField> fields = {};                   ///< structure
  ConnectSchemaPtr key_schema = {};                        ///< map
  ConnectSchemaPtr value_schema = {};                      ///< array (its elements) and map

  /// Index of the field; nothing if there is no such field.
  std::optional<std::size_t> find(std::string_view field) const;

  /// By value, all the way down; the order of parameters does not count.
  bool operator==(const ConnectSchema& other) const;
};

/// Equal by value; the same object is equal at once, and two nothings are.
bool equal_schemas(const ConnectSchemaPtr& left, const ConnectSchemaPtr& right);

/// Java has two kinds of bytes, and the text that StringConverter makes of them differs.
struct ConnectBytes {
  std::string data;
  bool is_array = false;  ///< byte[]: bit(n), VariableScaleDecimal, point. bytea is a ByteBuffer.

  bool operator==(const ConnectBytes&) const = default;
};

/// java.math.BigDecimal: unscaled × 10^-scale. Value of a schema named kConnectDecimal.
struct ConnectDecimal {
  std::string unscaled = "0";  ///< Decimal digits, '-' in front if negative, no leading zeros.
  std::int32_t scale = 0;

  bool operator==(const ConnectDecimal&) const = default;
};

/// java.util.Date: value of the schemas kConnectDate, kConnectTime and kConnectTimestamp, that is
/// of `time.precision.mode` connect.
struct ConnectMoment {
  std::int64_t epoch_ms = 0;

  bool operator==(const ConnectMoment&) const = default;
};

using ConnectList = std::vector<ConnectValue>;

struct ConnectEntry;

/// In the order in which Java's map would be walked.
using ConnectMap = std::vector<ConnectEntry>;

/// As many values as the schema has fields. A null stays a null here, also where the schema has a
/// default for it; who reads the struct decides (Struct.get answers the default).
struct ConnectStruct {
  ConnectSchemaPtr schema;
  std::vector<ConnectValue> values;

  bool operator==(const ConnectStruct& other) const;
};

struct ConnectValue {
  using Data = std::variant<std::monostate, bool, std::int8_t, std::int16_t, std::int32_t,
                            std::int64_t, float, double, std::string, ConnectBytes, ConnectDecimal,
                            ConnectMoment, ConnectList, ConnectMap, ConnectStruct>;

  Data data;  ///< std::monostate is null.

  bool is_null() const { return std::holds_alternative<std::monostate>(data); }
  template <typename T>
  const T* get() const {
    return std::get_if<T>(&data);
  }

  bool operator==(const ConnectValue& other) const;
};

/// Not a std::pair, whose definition asks about ConnectValue, and so about itself.
struct ConnectEntry {
  ConnectValue first;
  ConnectValue second;

  bool operator==(const ConnectEntry&) const = default;
};

}  // namespace outrider
