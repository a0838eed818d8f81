#include "debezium/connect/connect_text.h"

#include <fmt/core.h>

#include <cstddef>
#include <type_traits>

#include "debezium/java/java_date.h"
#include "debezium/java/java_number.h"
#include "debezium/java/java_values.h"
#include "outrider/base/base64.h"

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

/// Numbers and truth values, alike in both forms.
template <typename T>
void put_plain(const T& value, std::string& out) {
  if constexpr (std::is_same_v<T, bool>) {
    out += value ? "true" : "false";
  } else if constexpr (std::is_same_v<T, float>) {
    out += java_float_text(value);
  } else if constexpr (std::is_same_v<T, double>) {
    out += java_double_text(value);
  } else if constexpr (std::is_same_v<T, ConnectDecimal>) {
    out += java_decimal_text(value);
  } else {
    out += std::to_string(value);
  }
}

struct JavaText {
  std::string& out;

  void operator()(std::monostate) const { out += "null"; }
  void operator()(const std::string& text) const { out += text; }
  void operator()(const ConnectBytes& bytes) const { out += bytes_text(bytes); }
  void operator()(const ConnectMoment& moment) const { out += java_date_text(moment.epoch_ms); }
  void operator()(const ConnectList& list) const {
    out += '[';
    for (std::size_t i = 0; i < list.size(); ++i) {
      if (i != 0) out += ", ";
      put_java_text(list[i], out);
    }
    out += ']';
  }
  void operator()(const ConnectMap& map) const {
    out += '{';
    for (std::size_t i = 0; i < map.size(); ++i) {
      if (i != 0) out += ", ";
      put_java_text(map[i].first, out);
      out += '=';
      put_java_text(map[i].second, out);
    }
    out += '}';
  }
  /// Members that are null are left out, also where the schema has a default for them.
  void operator()(const ConnectStruct& row) const {
    out += "Struct{";
    bool first = true;
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      if (row.values[i].is_null()) continue;
      if (!first) out += ',';
      first = false;
      out += row.schema->fields[i].name;
      out += '=';
      put_java_text(row.values[i], out);
    }
    out += '}';
  }
  template <typename T>
  void operator()(const T& value) const {
    put_plain(value, out);
  }
};

/// `embedded`: within a list, map or struct, where text has quotes.
struct HeaderText {
  std::string& out;
  bool embedded;

  void put(const ConnectValue& value) const { std::visit(HeaderText{out, true}, value.data); }

  void operator()(std::monostate) const { out += "null"; }
  void operator()(const std::string& text) const {
    if (!embedded) {
      out += text;
      return;
    }
    out += '"';
    for (char c : text) {
      if (c == '"' || c == '\\') out += '\\';
      out += c;
    }
    out += '"';
  }
  void operator()(const ConnectBytes& bytes) const {
    if (embedded) out += '"';
    out += base64(bytes.data, Base64::standard);
    if (embedded) out += '"';
  }
  void operator()(const ConnectMoment& moment) const { out += java_header_date(moment.epoch_ms); }
  void operator()(const ConnectList& list) const {
    out += '[';
    for (std::size_t i = 0; i < list.size(); ++i) {
      if (i != 0) out += ',';
      put(list[i]);
    }
    out += ']';
  }
  void operator()(const ConnectMap& map) const {
    out += '{';
    for (std::size_t i = 0; i < map.size(); ++i) {
      if (i != 0) out += ',';
      put(map[i].first);
      out += ':';
      put(map[i].second);
    }
    out += '}';
  }
  void operator()(const ConnectStruct& row) const {
    out += '{';
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      if (i != 0) out += ',';
      HeaderText{out, true}(row.schema->fields[i].name);
      out += ':';
      put(field_or_default(row, i));
    }
    out += '}';
  }
  template <typename T>
  void operator()(const T& value) const {
    put_plain(value, out);
  }
};

}  // namespace

void put_java_text(const ConnectValue& value, std::string& out) {
  std::visit(JavaText{out}, value.data);
}

void put_header_text(const ConnectValue& value, std::string& out) {
  std::visit(HeaderText{out, false}, value.data);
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
