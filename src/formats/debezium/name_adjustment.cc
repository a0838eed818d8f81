#include "formats/debezium/name_adjustment.h"

#include <fmt/core.h>

#include <cstddef>

#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

/// Appends the replacement for a character that Avro names forbid: "_", or a Unicode escape. As in
/// Debezium, an escape does not always have four hex digits: a tab is _u009, and U+017C is _u17c.
void put_replacement(std::uint32_t unit, bool unicode, std::string& out) {
  out += unicode ? fmt::format("_u{}{:x}", unit <= 0xFFU ? "00" : "", unit) : "_";
}

std::string adjusted_name(std::string_view name, NameAdjustment rule, bool keeps_dots) {
  if (rule == NameAdjustment::none) return std::string(name);
  const bool unicode = rule == NameAdjustment::avro_unicode;
  std::string out;
  for (std::size_t i = 0; i < name.size(); ++i) {
    const char c = name[i];
    const auto lead = static_cast<unsigned char>(c);
    const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c == '_' && !unicode);
    const bool digit = c >= '0' && c <= '9';
    if (letter || (i != 0 && (digit || (c == '.' && keeps_dots)))) {
      out += c;
    } else if (digit && !unicode) {
      out += '_';
      out += c;
    } else {
      std::uint32_t code = lead < 0x80U ? lead : lead & (lead < 0xE0U ? 0x1FU : 0x0FU);
      while (i + 1 < name.size() && (static_cast<unsigned char>(name[i + 1]) & 0xC0U) == 0x80U) {
        code = (code << 6U) | (static_cast<unsigned char>(name[++i]) & 0x3FU);
      }
      if (code >= 0x10000U) {  // Replace each half of a surrogate pair separately, as Java does.
        put_replacement(0xD800U + (((code - 0x10000U) >> 10U) & 0x3FFU), unicode, out);
        code = 0xDC00U + (code & 0x3FFU);
      }
      put_replacement(code, unicode, out);
    }
  }
  return out;
}

}  // namespace

Result<NameAdjustment> read_name_adjustment(const std::map<std::string, std::string>& properties,
                                            const char* key) {
  NameAdjustment rule = NameAdjustment::none;
  OUTRIDER_TRY(read_word(properties, key,
                         Words<NameAdjustment, 3>{{{"none", NameAdjustment::none},
                                                   {"avro", NameAdjustment::avro},
                                                   {"avro_unicode", NameAdjustment::avro_unicode}}},
                         rule));
  return rule;
}

std::string adjusted_field_name(std::string_view name, NameAdjustment rule) {
  return adjusted_name(name, rule, false);
}

std::string adjusted_schema_name(std::string_view name, NameAdjustment rule) {
  return adjusted_name(name, rule, true);
}

}  // namespace outrider
