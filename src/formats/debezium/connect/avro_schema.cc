#include "formats/debezium/connect/avro_schema.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"
#include "formats/debezium/connect/connect_check.h"
#include "formats/debezium/connect/connect_json.h"
#include "formats/debezium/connect/connect_text.h"
#include "formats/debezium/java/java_number.h"

namespace outrider {
namespace {

constexpr std::string_view kConverterSpace = "io.confluent.connect.avro";
/// The maximum number of distinct unnamed record types in a schema. Naming them takes quadratic
/// time, since each is compared with all earlier ones.
constexpr std::size_t kUnnamedRecordsMax = 1'000;

/// The Avro type names, indexed by ConnectType.
constexpr std::array<std::string_view, 12> kAvroTypes = {"int",   "int",    "int",     "long",
                                                         "float", "double", "boolean", "string",
                                                         "bytes", "array",  "map",     "record"};

tl::unexpected<Error> no_avro_schema(const std::string& reason, const std::string& hint) {
  return fail(ErrorKind::poison, "there is no Avro schema for the event: " + reason, hint,
              "SCHEMA_INVALID");
}

/// Sanitises a name as Confluent's converter does: URL-encodes it, then replaces each
/// non-alphanumeric character with "_".
std::string scrubbed_name(std::string_view name) {
  std::string out = !name.empty() && is_digit(name.front()) ? "x" : "";
  for (const char c : name) {
    if (is_alnum(c)) {
      out += c;
    } else if (std::string_view("_ .-*").find(c) != std::string_view::npos) {
      out += '_';
    } else {
      out += fmt::format("_{:02X}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

/// Whether `name` is a valid Avro name. Java accepts letters of any script, so non-ASCII characters
/// are left to the registry to check.
bool is_avro_name(std::string_view name) {
  return !name.empty() && !is_digit(name.front()) && std::ranges::all_of(name, [](char c) {
    return is_alnum(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80U;
  });
}

std::string_view parameter_or(const ConnectSchema& schema, std::string_view name,
                              std::string_view spare) {
  for (const auto& [key, value] : schema.parameters) {
    if (key == name) return value;
  }
  return spare;
}

std::string_view logical_type_of(const ConnectSchema& schema) {
  if (schema.name == kConnectDecimal) return "decimal";
  if (schema.name == kConnectDate) return "date";
  if (schema.name == kConnectTime) return "time-millis";
  return schema.name == kConnectTimestamp ? "timestamp-millis" : "";
}

/// Avro checks a default against the first type of a union, which for an array's optional items is
/// null. Confluent's converter leaves out a default that fails this check.
bool has_field_default(const ConnectSchema& schema) {
  if (schema.default_value == nullptr) return false;
  const auto* list = schema.default_value->get<ConnectList>();
  return list == nullptr || list->empty() || !schema.value_schema->optional;
}

/// Writes a schema's default value as JSON. Bytes become the characters U+0000 to U+00FF.
class AvroDefaultWriter {
 public:
  /// If `widens` is true, floats are printed as doubles, as Java does for an Avro field's default.
  AvroDefaultWriter(std::string& out, bool widens) : out_(out), widens_(widens) {}

  void put(const ConnectSchema& schema, const ConnectValue& value) {
    std::string scratch;
    if (const std::optional<std::int64_t> number = plain_integer(schema, value)) {
      out_ += std::to_string(*number);
    } else if (const std::string* bytes = plain_bytes(schema, value, scratch)) {
      put_latin1(*bytes);
    } else if (const auto* text = value.get<std::string>()) {
      append_json_text(out_, *text);
    } else if (const auto* truth = value.get<bool>()) {
      out_ += *truth ? "true" : "false";
    } else if (const auto* real = value.get<double>()) {
      put_json_real(java_double_text(*real), std::isfinite(*real), out_);
    } else if (const auto* small = value.get<float>()) {
      put_json_real(widens_ ? java_double_text(*small) : java_float_text(*small),
                    std::isfinite(*small), out_);
    } else {
      put_nested(schema, value);
    }
  }

 private:
  void put_latin1(std::string_view bytes) {
    std::string text;
    for (const char c : bytes) append_utf8(static_cast<unsigned char>(c), text);
    append_json_text(out_, text);
  }

  void put_nested(const ConnectSchema& schema, const ConnectValue& value) {
    const auto* list = value.get<ConnectList>();
    const auto* map = value.get<ConnectMap>();
    const auto* row = value.get<ConnectStruct>();
    if (list == nullptr && map == nullptr && row == nullptr) {
      out_ += "null";
      return;
    }
    out_ += list != nullptr ? '[' : '{';
    const std::size_t size = list ? list->size() : map ? map->size() : row->values.size();
    for (std::size_t i = 0; i < size; ++i) {
      if (i != 0) out_ += ',';
      if (list != nullptr) {
        put(*schema.value_schema, (*list)[i]);
      } else if (map != nullptr) {
        put(*schema.key_schema, (*map)[i].first);
        out_ += ':';
        put(*schema.value_schema, (*map)[i].second);
      } else {
        append_json_text(out_, schema.fields[i].name);
        out_ += ':';
        put(*schema.fields[i].schema, field_or_default(*row, i));
      }
    }
    out_ += list != nullptr ? ']' : '}';
  }

  std::string& out_;
  bool widens_;
};

class AvroSchemaWriter {
 public:
  explicit AvroSchemaWriter(const AvroFormat& format) : format_(format) {}

  Result<AvroSchema> write(const ConnectSchema& schema) {
    OUTRIDER_TRY(put(schema, {}));
    const bool is_record = schema.type == ConnectType::structure && !schema.optional;
    return AvroSchema{std::move(out_), is_record ? first_record_ : std::string()};
  }

 private:
  struct RecordName {
    std::string space;
    std::string name;

    std::string full() const { return space.empty() ? name : space + "." + name; }
  };

  /// Appends `schema` as Avro JSON. `space` is the namespace of the enclosing record.
  Result<> put(const ConnectSchema& schema, const std::string& space) {
    if (schema.optional) out_ += null_comes_first(schema) ? "[\"null\"," : "[";
    OUTRIDER_TRY(schema.type == ConnectType::structure ? put_record(schema, space)
                                                       : put_unnamed(schema, space));
    if (schema.optional) out_ += null_comes_first(schema) ? "]" : ",\"null\"]";
    return {};
  }

  void put_member(std::string_view name) { out_.append(",\"").append(name).append("\":"); }

  void put_member(std::string_view name, std::string_view text) {
    put_member(name);
    append_json_text(out_, text);
  }

  Result<> put_unnamed(const ConnectSchema& schema, const std::string& space) {
    if (schema.type == ConnectType::map && !is_avro_map(schema)) {
      return no_avro_schema("a map has keys that are no text", "set hstore.handling.mode to json");
    }
    constexpr std::string_view kOpening = "{\"type\":";
    const std::size_t begin = out_.size();
    out_ += kOpening;
    append_json_text(out_, kAvroTypes[static_cast<std::size_t>(schema.type)]);
    const std::size_t plain = out_.size();
    if (schema.value_schema != nullptr) {
      put_member(schema.type == ConnectType::array ? "items" : "values");
      OUTRIDER_TRY(put(*schema.value_schema, space));
    }
    put_properties(schema);
    if (out_.size() == plain) {
      // Write a primitive without properties as its bare type name.
      out_.erase(begin, kOpening.size());
    } else {
      out_ += '}';
    }
    return {};
  }

  Result<std::string> checked_name(std::string_view name) const {
    std::string checked = format_.scrub_names ? scrubbed_name(name) : std::string(name);
    if (is_avro_name(checked)) return checked;
    // Omit the invalid name from the error, because it may come from an event's payload.
    return no_avro_schema("the name of a field or record is more than letters, digits and _",
                          "rename it, or set the converter's scrub.invalid.names to true");
  }

  Result<RecordName> name_of(const ConnectSchema& schema) {
    if (schema.name) {
      const std::size_t dot = schema.name->rfind('.');
      const bool has_space = dot != std::string::npos;
      OUTRIDER_TRY(std::string name, checked_name(schema.name->substr(has_space ? dot + 1 : 0)));
      return RecordName{schema.name->substr(0, has_space ? dot : 0), std::move(name)};
    }
    const auto same = std::ranges::find_if(
        unnamed_, [&schema](const ConnectSchema* other) { return other->fields == schema.fields; });
    const auto number = same - unnamed_.begin() + 1;
    if (same == unnamed_.end()) unnamed_.push_back(&schema);
    if (unnamed_.size() > kUnnamedRecordsMax) {
      return no_avro_schema("arrays within arrays hold too many kinds of objects",
                            "set table.expand.json.payload to false");
    }
    return RecordName{std::string(kConverterSpace),
                      "ConnectDefault" + (number == 1 ? "" : std::to_string(number))};
  }

  Result<> put_record(const ConnectSchema& schema, const std::string& space) {
    OUTRIDER_TRY(const RecordName own, name_of(schema));
    if (records_.empty()) first_record_ = own.full();
    const auto [known, is_new] = records_.emplace(own.full(), &schema);
    if (!is_new && known->second->fields != schema.fields) {
      return no_avro_schema("two records of one name have different fields",
                            "rename one, or set table.expand.json.payload to false");
    }
    if (!is_new) {
      append_json_text(out_, own.space == space ? own.name : own.full());
      return {};
    }
    out_ += R"({"type":"record")";
    put_member("name", own.name);
    if (own.space != space) put_member("namespace", own.space);
    OUTRIDER_TRY(put_fields(schema, own.space));
    put_properties(schema);
    out_ += '}';
    return {};
  }

  Result<> put_fields(const ConnectSchema& schema, const std::string& space) {
    std::set<std::string> names;
    out_ += ",\"fields\":[";
    for (const ConnectField& field : schema.fields) {
      OUTRIDER_TRY(const std::string name, checked_name(field.name));
      out_ += names.empty() ? "{\"name\":" : ",{\"name\":";
      if (!names.insert(name).second) {
        return no_avro_schema("two fields have one name when it is scrubbed", "rename one");
      }
      append_json_text(out_, name);
      put_member("type");
      OUTRIDER_TRY(put(*field.schema, space));
      if (has_field_default(*field.schema)) {
        put_member("default");
        AvroDefaultWriter(out_, true).put(*field.schema, *field.schema->default_value);
      } else if (field.schema->optional && field.schema->default_value == nullptr) {
        out_ += ",\"default\":null";
      }
      out_ += '}';
    }
    out_ += ']';
    return {};
  }

  void put_properties(const ConnectSchema& schema) {
    if (schema.name == kConnectDecimal) {
      put_member("scale");
      out_ += parameter_or(schema, "scale", "0");
      put_member("precision");
      out_ += parameter_or(schema, "connect.decimal.precision", "64");
    }
    if (format_.connect_meta_data) put_meta_data(schema);
    if (const std::string_view logical = logical_type_of(schema); !logical.empty()) {
      put_member("logicalType", logical);
    }
  }

  void put_meta_data(const ConnectSchema& schema) {
    if (schema.doc) put_member("connect.doc", *schema.doc);
    if (schema.version) out_ += ",\"connect.version\":" + std::to_string(*schema.version);
    if (!schema.parameters.empty()) {
      put_member("connect.parameters");
      for (const auto& parameter : schema.parameters) {
        out_ += &parameter == &schema.parameters.front() ? '{' : ',';
        append_json_text(out_, parameter.first);
        out_ += ':';
        append_json_text(out_, parameter.second);
      }
      out_ += '}';
    }
    if (schema.default_value != nullptr) {
      put_member("connect.default");
      AvroDefaultWriter(out_, false).put(schema, *schema.default_value);
    }
    if (schema.name) put_member("connect.name", *schema.name);
    if (schema.type == ConnectType::int8) put_member("connect.type", "int8");
    if (schema.type == ConnectType::int16) put_member("connect.type", "int16");
  }

  const AvroFormat& format_;
  std::string out_;
  std::string first_record_;
  std::map<std::string, const ConnectSchema*> records_;
  std::vector<const ConnectSchema*> unnamed_;
};

}  // namespace

Result<AvroSchema> to_avro_schema(const ConnectSchema& schema, const AvroFormat& format) {
  return AvroSchemaWriter(format).write(schema);
}

}  // namespace outrider
