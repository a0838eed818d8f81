#include "formats/debezium/connect/converter_factory.h"

#include <array>
#include <unordered_map>
#include <utility>

#include "base/large_buffers.h"
#include "base/text.h"
#include "formats/debezium/connect/avro_converter.h"
#include "formats/debezium/connect/connect_json.h"
#include "formats/debezium/connect/connect_text.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

using Bytes = std::optional<std::string_view>;

/// StringConverter or SimpleHeaderConverter, which differ in their text for what is no string.
class TextConverter : public Converter {
 public:
  using PutText = void (*)(const ConnectValue&, std::string&);

  explicit TextConverter(PutText put_text) : put_text_(put_text) {}

  Result<Bytes> convert(const ConnectSchemaPtr& /*schema*/, const ConnectValue& value) override {
    if (value.is_null()) return Bytes{};
    if (const auto* text = value.get<std::string>(); text && !has_lone_surrogate(*text)) {
      return Bytes{*text};
    }
    text_.clear();
    put_text_(value, text_);
    if (has_lone_surrogate(text_)) {
      std::string bytes;
      put_java_utf8(text_, bytes);
      text_ = std::move(bytes);
    }
    return Bytes{text_};
  }

  Bytes convert_text(const ConnectSchemaPtr& /*schema*/, std::string_view text) override {
    return has_lone_surrogate(text) ? Bytes{} : Bytes{text};
  }

  void release() override { release_if_large(text_); }

 private:
  PutText put_text_;
  std::string text_;
};

/// ByteArrayConverter or BinaryDataConverter: bytes as they are; the rest is for another converter,
/// if one is named. `name` and `hint` are for the error where none is.
class BytesConverter : public Converter {
 public:
  BytesConverter(const char* name, const char* hint, std::unique_ptr<Converter> delegate = nullptr)
      : name_(name), hint_(hint), delegate_(std::move(delegate)) {}

  void set_topic(std::string_view topic) override {
    if (delegate_ != nullptr) delegate_->set_topic(topic);
  }

  Result<Bytes> convert(const ConnectSchemaPtr& schema, const ConnectValue& value) override {
    if (schema == nullptr || schema->type == ConnectType::bytes) {
      if (value.is_null()) return Bytes{};
      if (const auto* bytes = value.get<ConnectBytes>()) return Bytes{bytes->data};
    }
    if (delegate_ == nullptr) {
      return fail(ErrorKind::poison, name_ + " takes bytes only, and the column holds other values",
                  hint_);
    }
    return delegate_->convert(schema, value);
  }

  Bytes convert_text(const ConnectSchemaPtr& schema, std::string_view text) override {
    return delegate_ == nullptr ? Bytes{} : delegate_->convert_text(schema, text);
  }

  void release() override {
    if (delegate_ != nullptr) delegate_->release();
  }

 private:
  std::string name_;
  const char* hint_;
  std::unique_ptr<Converter> delegate_;
};

class JsonConverter : public Converter {
 public:
  JsonConverter(bool with_schemas, JsonFormat format)
      : with_schemas_(with_schemas), format_(format) {}

  Result<Bytes> convert(const ConnectSchemaPtr& schema, const ConnectValue& value) override {
    if (schema == nullptr && value.is_null()) return Bytes{};
    OUTRIDER_TRY(begin(schema));
    OUTRIDER_TRY(put_json_value(schema.get(), value, format_, json_));
    return end();
  }

  Bytes convert_text(const ConnectSchemaPtr& schema, std::string_view text) override {
    if (schema == nullptr || schema->type != ConnectType::string || !begin(schema)) return {};
    put_json_text(text, json_);
    return end();
  }

  void release() override { release_if_large(json_); }

 private:
  struct Written {
    ConnectSchemaPtr schema;  ///< Keeps the address taken.
    std::string json;
  };

  Result<> begin(const ConnectSchemaPtr& schema) {
    json_.clear();
    if (with_schemas_) {
      json_ += "{\"schema\":";
      OUTRIDER_TRY(put_schema(schema));
      json_ += ",\"payload\":";
    }
    return {};
  }

  Bytes end() {
    if (with_schemas_) json_ += '}';
    return json_;
  }

  Result<> put_schema(const ConnectSchemaPtr& schema) {
    if (schema == nullptr) {
      json_ += "null";
      return {};
    }
    auto found = written_.find(schema.get());
    if (found == written_.end()) {
      std::string json;
      OUTRIDER_TRY(put_json_schema(*schema, format_, json));
      if (written_.size() >= kSchemasMax) written_.clear();
      found = written_.emplace(schema.get(), Written{schema, std::move(json)}).first;
    }
    json_ += found->second.json;
    return {};
  }

  bool with_schemas_;
  JsonFormat format_;
  std::string json_;
  std::unordered_map<const ConnectSchema*, Written> written_;
};

Result<std::unique_ptr<Converter>> make_json(const DebeziumProperties& properties,
                                             const std::string& prefix) {
  OUTRIDER_TRY(const bool schemas, read_switch(properties, prefix + ".schemas.enable", true));
  JsonFormat format;
  OUTRIDER_TRY(format.nulls_to_defaults,
               read_switch(properties, prefix + ".replace.null.with.default", true));
  if (const auto found = properties.find(prefix + ".decimal.format"); found != properties.end()) {
    const std::string word = to_lower(trimmed(found->second));
    if (word != "base64" && word != "numeric") {
      return bad_property(*found, "BASE64 or NUMERIC");
    }
    format.numeric_decimals = word == "numeric";
  }
  return std::unique_ptr<Converter>(std::make_unique<JsonConverter>(schemas, format));
}

enum class ConverterKind : std::uint8_t { string, json, bytes, binary, simple, avro, none };

/// By its class; Kafka Connect also knows it by the last part, with or without "Converter".
ConverterKind kind_of_converter(std::string_view name) {
  static constexpr std::array<std::pair<std::string_view, ConverterKind>, 6> kClasses = {{
      {"org.apache.kafka.connect.storage.StringConverter", ConverterKind::string},
      {"org.apache.kafka.connect.json.JsonConverter", ConverterKind::json},
      {"org.apache.kafka.connect.converters.ByteArrayConverter", ConverterKind::bytes},
      {"io.debezium.converters.BinaryDataConverter", ConverterKind::binary},
      {"org.apache.kafka.connect.storage.SimpleHeaderConverter", ConverterKind::simple},
      {kAvroConverter, ConverterKind::avro},
  }};
  constexpr std::string_view kSuffix = "Converter";
  for (const auto& [full, kind] : kClasses) {
    const std::string_view simple = full.substr(full.rfind('.') + 1);
    const std::string_view pruned = simple.substr(0, simple.size() - kSuffix.size());
    if (name == full || name == simple || name == pruned) return kind;
  }
  return ConverterKind::none;
}

}  // namespace

bool converts_to_avro(const DebeziumProperties& properties, const std::string& prefix) {
  const ConverterKind kind = kind_of_converter(find_property(properties, prefix).value_or(""));
  return kind == ConverterKind::avro ||
         (kind == ConverterKind::binary &&
          converts_to_avro(properties, prefix + ".delegate.converter.type"));
}

Result<std::unique_ptr<Converter>> make_converter(const DebeziumProperties& properties,
                                                  const std::string& prefix, Converter::Role role,
                                                  SchemaIds& ids) {
  using Role = Converter::Role;
  const auto found = properties.find(prefix);
  const ConverterKind spare = role == Role::header ? ConverterKind::simple : ConverterKind::json;
  const ConverterKind kind = found == properties.end() ? spare : kind_of_converter(found->second);
  std::unique_ptr<Converter> made;
  if (kind == ConverterKind::json) return make_json(properties, prefix);
  if (kind == ConverterKind::avro && role != Role::header) {
    return make_avro_converter(properties, prefix, role == Role::key, ids);
  }
  if (kind == ConverterKind::string) {
    made = std::make_unique<TextConverter>(put_java_text);
  } else if (kind == ConverterKind::bytes) {
    made = std::make_unique<BytesConverter>("ByteArrayConverter",
                                            "use StringConverter or JsonConverter");
  } else if (kind == ConverterKind::simple && role == Role::header) {
    made = std::make_unique<TextConverter>(put_header_text);
  } else if (kind == ConverterKind::binary) {
    const std::string delegate_key = prefix + ".delegate.converter.type";
    std::unique_ptr<Converter> delegate;
    // A header's converter is never told its delegate.
    if (role != Role::header && properties.count(delegate_key) != 0) {
      OUTRIDER_TRY(delegate, make_converter(properties, delegate_key, role, ids));
    }
    made = std::make_unique<BytesConverter>("BinaryDataConverter",
                                            "set its delegate.converter.type", std::move(delegate));
  } else {
    return fail(ErrorKind::configuration,
                "Debezium property " + prefix + " names the converter \"" + found->second +
                    "\", which is not known here",
                "use StringConverter, JsonConverter, ByteArrayConverter or BinaryDataConverter, "
                "or Confluent's AvroConverter for keys and values");
  }
  return made;
}

}  // namespace outrider
