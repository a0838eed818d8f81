#include "formats/debezium/connect/avro_value.h"

#include <bit>
#include <string_view>

#include "core/route/schema_ids.h"
#include "formats/debezium/connect/avro_schema.h"
#include "formats/debezium/connect/connect_check.h"
#include "formats/debezium/connect/connect_text.h"

namespace outrider {
namespace {

tl::unexpected<Error> misfit() {
  return fail(ErrorKind::poison, "a value does not fit its Avro schema",
              "leave the column out of the record, or give it another type", "SCHEMA_MISMATCH");
}

class AvroEncoder {
 public:
  explicit AvroEncoder(std::string& out) : out_(out) {}

  Result<> put(const ConnectSchema& schema, const ConnectValue& value) {
    if (schema.optional) put_zigzag(value.is_null() == null_comes_first(schema) ? 0 : 1, out_);
    if (value.is_null()) return schema.optional ? Result<>() : misfit();
    switch (schema.type) {
      case ConnectType::array:
        return put_array(schema, value.get<ConnectList>());
      case ConnectType::map:
        return put_entries(schema, value.get<ConnectMap>());
      case ConnectType::structure:
        return put_record(schema, value.get<ConnectStruct>());
      default:
        return put_primitive(schema, value) ? Result<>() : misfit();
    }
  }

 private:
  void put_sized(std::string_view bytes) {
    put_zigzag(static_cast<std::int64_t>(bytes.size()), out_);
    out_ += bytes;
  }

  void put_string(const std::string& text) {
    if (!has_lone_surrogate(text)) return put_sized(text);
    scratch_.clear();
    put_java_utf8(text, scratch_);
    put_sized(scratch_);
  }

  template <typename Real, typename Bits>
  bool put_ieee(const ConnectValue& value) {
    const auto* real = value.get<Real>();
    if (real == nullptr) return false;
    auto bits = std::bit_cast<Bits>(*real);
    for (std::size_t i = 0; i < sizeof bits; ++i, bits >>= 8U) out_ += static_cast<char>(bits);
    return true;
  }

  bool put_primitive(const ConnectSchema& schema, const ConnectValue& value) {
    if (schema.type == ConnectType::float32) return put_ieee<float, std::uint32_t>(value);
    if (schema.type == ConnectType::float64) return put_ieee<double, std::uint64_t>(value);
    if (const auto* text = value.get<std::string>(); text && schema.type == ConnectType::string) {
      put_string(*text);
    } else if (const auto* truth = value.get<bool>();
               truth && schema.type == ConnectType::boolean) {
      out_ += static_cast<char>(*truth);
    } else if (const std::optional<std::int64_t> number = plain_integer(schema, value)) {
      put_zigzag(*number, out_);
    } else if (const std::string* bytes = plain_bytes(schema, value, scratch_)) {
      put_sized(*bytes);
    } else {
      return false;
    }
    return true;
  }

  // Encodes an array as one block with all items, followed by the empty block that ends it.
  Result<> put_array(const ConnectSchema& schema, const ConnectList* list) {
    if (list == nullptr) return misfit();
    if (!list->empty()) put_zigzag(std::ssize(*list), out_);
    for (const ConnectValue& item : *list) OUTRIDER_TRY(put(*schema.value_schema, item));
    out_ += '\0';
    return {};
  }

  Result<> put_entries(const ConnectSchema& schema, const ConnectMap* map) {
    if (map == nullptr) return misfit();
    if (!map->empty()) put_zigzag(std::ssize(*map), out_);
    for (const ConnectEntry& entry : *map) {
      OUTRIDER_TRY(put(*schema.key_schema, entry.first));
      OUTRIDER_TRY(put(*schema.value_schema, entry.second));
    }
    out_ += '\0';
    return {};
  }

  Result<> put_record(const ConnectSchema& schema, const ConnectStruct* row) {
    if (row == nullptr || (row->schema.get() != &schema && !(*row->schema == schema))) {
      return misfit();
    }
    for (std::size_t i = 0; i < schema.fields.size(); ++i) {
      OUTRIDER_TRY(put(*schema.fields[i].schema, field_or_default(*row, i)));
    }
    return {};
  }

  std::string& out_;
  std::string scratch_;
};

}  // namespace

Result<> put_avro_datum(const ConnectSchema& schema, const ConnectValue& value, std::string& out) {
  std::string scratch;
  if (const std::string* bytes = schema.optional ? nullptr : plain_bytes(schema, value, scratch)) {
    out += *bytes;
    return {};
  }
  return AvroEncoder(out).put(schema, value);
}

}  // namespace outrider
