#include "formats/debezium/connect/connect_json.h"

#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/base64.h"
#include "base/large_buffers.h"
#include "formats/debezium/connect/connect_check.h"
#include "formats/debezium/connect/connect_text.h"
#include "formats/debezium/java/java_number.h"

namespace outrider {
namespace {

constexpr std::array<std::string_view, 12> kTypeWords = {"int8",  "int16",  "int32",   "int64",
                                                         "float", "double", "boolean", "string",
                                                         "bytes", "array",  "map",     "struct"};

std::string_view type_word(ConnectType type) { return kTypeWords[static_cast<std::size_t>(type)]; }

tl::unexpected<Error> wrong_type(ConnectType type) {
  return fail(ErrorKind::poison,
              "the value is not of its schema's type, which is " + std::string(type_word(type)),
              "leave the column out of the record, or give it another type");
}

void put_unit(std::uint32_t unit, std::string& out) {
  out += "\\u";
  for (int shift = 12; shift >= 0; shift -= 4) {
    out += "0123456789ABCDEF"[(unit >> static_cast<unsigned>(shift)) & 15U];
  }
}

/// One character that is not ASCII, at text[at]; gives the number of its bytes.
std::size_t put_wide(std::string_view text, std::size_t at, std::string& out) {
  const auto lead = static_cast<unsigned char>(text[at]);
  const std::size_t size = lead >= 0xF0U ? 4 : lead >= 0xE0U ? 3 : lead >= 0xC2U ? 2 : 0;
  std::uint32_t code = size == 0 ? 0 : lead & (0x7FU >> size);
  bool whole = size != 0 && lead < 0xF5U && at + size <= text.size();
  for (std::size_t i = 1; whole && i < size; ++i) {
    const auto next = static_cast<unsigned char>(text[at + i]);
    whole = (next & 0xC0U) == 0x80U;
    code = (code << 6U) | (next & 0x3FU);
  }
  whole = whole && !(size == 3 && code < 0x800U) && !(size == 4 && code < 0x10000U) &&
          code <= 0x10FFFFU;
  if (!whole) {
    out += "\xEF\xBF\xBD";
    return 1;
  }
  if (code >= 0x10000U) {
    put_unit(0xD800U + ((code - 0x10000U) >> 10U), out);
    put_unit(0xDC00U + ((code - 0x10000U) & 0x3FFU), out);
  } else if (code >= 0xD800U && code < 0xE000U) {
    put_unit(code, out);
  } else {
    out += text.substr(at, size);
  }
  return size;
}

/// What stands for a character in JSON; nothing where it stands for itself.
const char* escape_of(char c) {
  static constexpr std::array<const char*, 32> kControls = {
      "\\u0000", "\\u0001", "\\u0002", "\\u0003", "\\u0004", "\\u0005", "\\u0006", "\\u0007",
      "\\b",     "\\t",     "\\n",     "\\u000B", "\\f",     "\\r",     "\\u000E", "\\u000F",
      "\\u0010", "\\u0011", "\\u0012", "\\u0013", "\\u0014", "\\u0015", "\\u0016", "\\u0017",
      "\\u0018", "\\u0019", "\\u001A", "\\u001B", "\\u001C", "\\u001D", "\\u001E", "\\u001F"};
  const auto byte = static_cast<unsigned char>(c);
  if (byte < kControls.size()) return kControls[byte];
  if (c == '"') return "\\\"";
  return c == '\\' ? "\\\\" : nullptr;
}

/// Writes one value and what is in it.
class ValueWriter {
 public:
  ValueWriter(const JsonFormat& format, std::string& out) : format_(format), out_(out) {}

  Result<> put(const ConnectSchema* schema, const ConnectValue& value) {
    if (value.is_null()) return put_null(schema);
    if (schema == nullptr) return put_without_schema(value);
    if (schema->name == kConnectDecimal) return put_decimal(*schema, value);
    if (is_moment(*schema)) return put_moment(*schema, value);
    if (schema->type == ConnectType::array) return put_list(*schema, value);
    if (schema->type == ConnectType::map) return put_map(*schema, value);
    if (schema->type == ConnectType::structure) return put_struct(*schema, value);
    return put_scalar(*schema, value);
  }

 private:
  Result<> put_null(const ConnectSchema* schema) {
    if (schema != nullptr && schema->default_value != nullptr && format_.nulls_to_defaults) {
      return put(schema, *schema->default_value);
    }
    if (schema != nullptr && !schema->optional) {
      return fail(ErrorKind::poison, "a value is null, and its schema allows none",
                  "declare the column so that it allows NULL, or fill it");
    }
    out_ += "null";
    return {};
  }

  /// Only a payload that is the text "[]" comes without a schema.
  Result<> put_without_schema(const ConnectValue& value) {
    const auto* text = value.get<std::string>();
    if (text == nullptr) {
      return fail(ErrorKind::poison, "a value that is no text has no schema",
                  "use another converter for it");
    }
    put_json_text(*text, out_);
    return {};
  }

  Result<> put_scalar(const ConnectSchema& schema, const ConnectValue& value) {
    const ConnectType type = schema.type;
    if (const auto* text = value.get<std::string>(); text && type == ConnectType::string) {
      put_json_text(*text, out_);
    } else if (const std::optional<std::int64_t> number = plain_integer(schema, value)) {
      out_ += std::to_string(*number);
    } else if (const auto* truth = value.get<bool>(); truth && type == ConnectType::boolean) {
      out_ += *truth ? "true" : "false";
    } else if (const auto* bytes = value.get<ConnectBytes>(); bytes && type == ConnectType::bytes) {
      out_ += '"' + base64(bytes->data, Base64::standard) + '"';
    } else if (const auto* real = value.get<double>(); real && type == ConnectType::float64) {
      put_json_real(java_double_text(*real), std::isfinite(*real), out_);
    } else if (const auto* small = value.get<float>(); small && type == ConnectType::float32) {
      put_json_real(java_float_text(*small), std::isfinite(*small), out_);
    } else {
      return wrong_type(type);
    }
    return {};
  }

  Result<> put_decimal(const ConnectSchema& schema, const ConnectValue& value) {
    const auto* decimal = value.get<ConnectDecimal>();
    if (decimal == nullptr) return wrong_type(schema.type);
    std::string bytes;
    if (format_.numeric_decimals) {
      out_ += java_decimal_text(*decimal);
    } else if (plain_bytes(schema, value, bytes) == nullptr) {
      return fail(ErrorKind::poison, "a number has not as many decimals as its schema says",
                  "the column has changed its type: run outrider reload --restart NAME");
    } else {
      out_ += '"' + base64(bytes, Base64::standard) + '"';
    }
    return {};
  }

  /// A date is written in days, the others in milliseconds; each must be nothing else.
  Result<> put_moment(const ConnectSchema& schema, const ConnectValue& value) {
    if (value.get<ConnectMoment>() == nullptr) return wrong_type(schema.type);
    const std::optional<std::int64_t> number = plain_integer(schema, value);
    if (!number) {
      return fail(ErrorKind::poison, "a value is no plain date or time of a day",
                  "set time.precision.mode to adaptive");
    }
    out_ += std::to_string(*number);
    return {};
  }

  Result<> put_list(const ConnectSchema& schema, const ConnectValue& value) {
    const auto* list = value.get<ConnectList>();
    if (list == nullptr) return wrong_type(schema.type);
    out_ += '[';
    for (std::size_t i = 0; i < list->size(); ++i) {
      if (i != 0) out_ += ',';
      OUTRIDER_TRY(put(schema.value_schema.get(), (*list)[i]));
    }
    out_ += ']';
    return {};
  }

  /// With text as keys an object, else an array of pairs.
  Result<> put_map(const ConnectSchema& schema, const ConnectValue& value) {
    const auto* map = value.get<ConnectMap>();
    if (map == nullptr) return wrong_type(schema.type);
    const bool is_object = schema.key_schema->type == ConnectType::string;
    out_ += is_object ? '{' : '[';
    for (std::size_t i = 0; i < map->size(); ++i) {
      if (i != 0) out_ += ',';
      if (!is_object) out_ += '[';
      OUTRIDER_TRY(put(schema.key_schema.get(), (*map)[i].first));
      out_ += is_object ? ':' : ',';
      OUTRIDER_TRY(put(schema.value_schema.get(), (*map)[i].second));
      if (!is_object) out_ += ']';
    }
    out_ += is_object ? '}' : ']';
    return {};
  }

  Result<> put_struct(const ConnectSchema& schema, const ConnectValue& value) {
    const auto* row = value.get<ConnectStruct>();
    if (row == nullptr) return wrong_type(schema.type);
    if (row->schema.get() != &schema && !(*row->schema == schema)) {
      return fail(ErrorKind::poison, "a struct is not of its schema",
                  "the table has changed its columns: run outrider reload --restart NAME");
    }
    out_ += '{';
    for (std::size_t i = 0; i < row->values.size(); ++i) {
      if (i != 0) out_ += ',';
      put_json_text(schema.fields[i].name, out_);
      out_ += ':';
      OUTRIDER_TRY(put(schema.fields[i].schema.get(), row->values[i]));
    }
    out_ += '}';
    return {};
  }

  const JsonFormat& format_;
  std::string& out_;
};

Result<> put_parts(const ConnectSchema& schema, const JsonFormat& format, std::string& out) {
  if (schema.type == ConnectType::structure) {
    out += ",\"fields\":[";
    for (std::size_t i = 0; i < schema.fields.size(); ++i) {
      if (i != 0) out += ',';
      OUTRIDER_TRY(put_json_schema(*schema.fields[i].schema, format, out));
      out.back() = ',';  // The field's name stands last in its schema.
      out += "\"field\":";
      put_json_text(schema.fields[i].name, out);
      out += '}';
    }
    out += ']';
  } else if (schema.type == ConnectType::array) {
    out += ",\"items\":";
    OUTRIDER_TRY(put_json_schema(*schema.value_schema, format, out));
  } else if (schema.type == ConnectType::map) {
    out += ",\"keys\":";
    OUTRIDER_TRY(put_json_schema(*schema.key_schema, format, out));
    out += ",\"values\":";
    OUTRIDER_TRY(put_json_schema(*schema.value_schema, format, out));
  }
  return {};
}

}  // namespace

void put_json_real(const std::string& text, bool finite, std::string& out) {
  out += finite ? text : '"' + text + '"';
}

void put_json_text(std::string_view text, std::string& out, NonAscii non_ascii) {
  reserve_if_large(out, text);
  out += '"';
  std::size_t plain = 0;  // Where the run of plain characters begins that is not yet written.
  for (std::size_t i = 0; i < text.size();) {
    const char* escape = escape_of(text[i]);
    const bool wide =
        static_cast<unsigned char>(text[i]) >= 0x80U && non_ascii == NonAscii::checked;
    if (escape == nullptr && !wide) {
      ++i;
      continue;
    }
    out += text.substr(plain, i - plain);
    if (wide) {
      i += put_wide(text, i, out);
    } else {
      out += escape;
      ++i;
    }
    plain = i;
  }
  out += text.substr(plain);
  out += '"';
}

Result<> put_json_value(const ConnectSchema* schema, const ConnectValue& value,
                        const JsonFormat& format, std::string& out) {
  return ValueWriter(format, out).put(schema, value);
}

Result<> put_json_schema(const ConnectSchema& schema, const JsonFormat& format, std::string& out) {
  out += "{\"type\":\"";
  out += type_word(schema.type);
  out += '"';
  OUTRIDER_TRY(put_parts(schema, format, out));
  out += schema.optional ? ",\"optional\":true" : ",\"optional\":false";
  if (schema.name) {
    out += ",\"name\":";
    put_json_text(*schema.name, out);
  }
  if (schema.version) out += ",\"version\":" + std::to_string(*schema.version);
  if (schema.doc) {
    out += ",\"doc\":";
    put_json_text(*schema.doc, out);
  }
  if (!schema.parameters.empty()) {
    out += ",\"parameters\":{";
    for (std::size_t i = 0; i < schema.parameters.size(); ++i) {
      if (i != 0) out += ',';
      put_json_text(schema.parameters[i].first, out);
      out += ':';
      put_json_text(schema.parameters[i].second, out);
    }
    out += '}';
  }
  if (schema.default_value != nullptr) {
    out += ",\"default\":";
    OUTRIDER_TRY(put_json_value(&schema, *schema.default_value, format, out));
  }
  out += '}';
  return {};
}

}  // namespace outrider
