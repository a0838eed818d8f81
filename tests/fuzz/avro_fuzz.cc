// The same bytes as a payload for the Avro converter, a registry's reply and a subject's template.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/json.h"
#include "formats/debezium/connect/avro_schema.h"
#include "formats/debezium/connect/avro_value.h"
#include "formats/debezium/connect/json_expansion.h"
#include "formats/registry/registry_protocol.h"
#include "formats/registry/row_template.h"

using namespace outrider;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto expanded = expand_json(text, "payload", {})) {
    std::string bytes;
    const Result<> put = put_avro_datum(*expanded->schema, expanded->value, bytes);
    OUTRIDER_CHECK(put || put.error().kind == ErrorKind::poison, "only the row is at fault");
    const auto schema = to_avro_schema(*expanded->schema, {.scrub_names = size % 2 == 0});
    // The parser's limit on depth is reached by short texts that are nothing but brackets.
    if (schema && size < 12) {
      OUTRIDER_CHECK(JsonDom::parse(schema->text).has_value(), "a schema is JSON");
    }
  }
  for (const long status : {200L, 404L, 409L, 422L}) {
    const auto id = read_registry_reply({status, std::string(text)}, "s", "AVRO");
    OUTRIDER_CHECK(id || !id.error().code.empty(), "a failed request has a code");
  }
  if (auto parsed = RowTemplate::parse("subject", text)) {
    const auto filled = parsed->fill(MappedRow{});
    OUTRIDER_CHECK(!parsed->is_constant() || filled == text, "plain text stays as it is");
  }
  return 0;
}
