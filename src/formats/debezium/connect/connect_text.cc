#include "formats/debezium/connect/connect_text.h"

#include <fmt/core.h>

#include <cstddef>

#include "base/base64.h"
#include "base/text.h"
#include "formats/debezium/java/java_date.h"
#include "formats/debezium/java/java_number.h"
#include "formats/debezium/java/java_values.h"

namespace outrider {
namespace {

/// What stands for the identity of a byte[]: 31 bits, as Java's identity hash has.
std::string array_number(std::string_view bytes) {
  std::uint32_t hash = 2'166'136'261U;  // FNV-1a.
  for (char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 16'777'619U;
  return fmt::format("{:x}", hash & 0x7FFF'FFFFU);
}

std::string bytes_text(const ConnectBytes& bytes) {
  if (bytes.is_array) return "[B@" + array_number(bytes.data);
  const std::string size = std::to_string(bytes.data.size());
  return "java.nio.HeapByteBuffer[pos=0 lim=" + size + " cap=" + size + "]";
}

/// `embedded`: within a header's list, map or struct, where text has quotes.
enum class TextForm { java, header, embedded };

struct ValueText {
  std::string& out;
  TextForm form;

  bool is_java() const { return form == TextForm::java; }
  void put_member(const ConnectValue& value) const {
    std::visit(ValueText{out, is_java() ? form : TextForm::embedded}, value.data);
  }

  void operator()(std::monostate) const { out += "null"; }
  void operator()(bool value) const { out += value ? "true" : "false"; }
  void operator()(std::signed_integral auto value) const { out += std::to_string(value); }
  void operator()(float value) const { out += java_float_text(value); }
  void operator()(double value) const { out += java_double_text(value); }
  void operator()(const ConnectDecimal& value) const { out += java_decimal_text(value); }

  void operator()(const std::string& text) const {
    if (form == TextForm::embedded) {
      out += quote_escaping(text, '"');
    } else {
      out += text;
    }
  }

  void operator()(const ConnectBytes& bytes) const {
    (*this)(is_java() ? bytes_text(bytes) : base64(bytes.data, Base64::standard));
  }

  void operator()(const ConnectMoment& moment) const {
    out += is_java() ? java_date_text(moment.epoch_ms) : java_header_date(moment.epoch_ms);
  }

  void operator()(const ConnectList& list) const {
    out += '[';
    for (std::size_t i = 0; i < list.size(); ++i) {
      if (i != 0) out += is_java() ? ", " : ",";
      put_member(list[i]);
    }
    out += ']';
  }

  void operator()(const ConnectMap& map) const {
    out += '{';
    for (std::size_t i = 0; i < map.size(); ++i) {
      if (i != 0) out += is_java() ? ", " : ",";
      put_member(map[i].first);
      out += is_java() ? '=' : ':';
      put_member(map[i].second);
    }
    out += '}';
  }

  /// Java leaves out members that are null, also where the schema has a default for them.
  void operator()(const ConnectStruct& row) const {
    out += is_java() ? "Struct{" : "{";
    bool first = true;
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      if (is_java() && row.values[i].is_null()) continue;
      if (!first) out += ',';
      first = false;
      const std::string& name = row.schema->fields[i].name;
      out += is_java() ? name + '=' : quote_escaping(name, '"') + ':';
      put_member(field_or_default(row, i));
    }
    out += '}';
  }
};

}  // namespace

void put_java_text(const ConnectValue& value, std::string& out) {
  std::visit(ValueText{out, TextForm::java}, value.data);
}

void put_header_text(const ConnectValue& value, std::string& out) {
  std::visit(ValueText{out, TextForm::header}, value.data);
}

bool has_lone_surrogate(std::string_view text) {
  for (std::size_t i = text.find('\xED'); i != std::string_view::npos;
       i = text.find('\xED', i + 1)) {
    if (i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) >= 0xA0U) return true;
  }
  return false;
}

void put_java_utf8(std::string_view text, std::string& out) {
  if (!has_lone_surrogate(text)) {
    out += text;
    return;
  }
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (has_lone_surrogate(text.substr(i, 2))) {
      out += '?';
      i += 2;
    } else {
      out += text[i];
    }
  }
}

const ConnectValue& field_or_default(const ConnectStruct& row, std::size_t field) {
  const ConnectValue& value = row.values[field];
  const std::shared_ptr<const ConnectValue>& spare =
      row.schema->fields[field].schema->default_value;
  return value.is_null() && spare != nullptr ? *spare : value;
}

}  // namespace outrider
