// Any path into any text of a JSON column: a record or poison, never a crash. Input: the path, a
// line break, the text.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "core/route/record_mapper.h"

using namespace outrider;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t end = input.find('\n');
  OutboxConfig outbox;
  outbox.columns.aggregate_id = input.substr(0, end);
  outbox.columns.payload = "doc->body";
  outbox.columns.headers = "doc->meta";
  outbox.payload_encoding = PayloadEncoding::base64;
  RouteConfig route;
  route.topic = "t";
  const auto mapper = std::move(make_record_mapper(outbox, route).value());
  const Relation relation{1, {"public", "outbox"}, {{"id", kTextOid}, {"doc", kTextOid}}};
  const std::vector<ColumnValue> values = {{ColumnValue::State::text, "1"},
                                           {ColumnValue::State::text, input.substr(end + 1)}};
  MappedRow row;
  const auto mapped = mapper->map(Insert{&relation, nullptr, values}, RowContext{}, row);
  OUTRIDER_CHECK(mapped || mapped.error().kind == ErrorKind::poison, "a mapper's error is poison");
  std::string read(row.event.aggregate_id);
  if (mapped) {
    read += row.record.value.value_or("");
    std::set<std::string_view> names;
    for (const RecordHeader& header : row.record.headers) {
      OUTRIDER_CHECK(names.insert(header.name).second, "no header is sent twice");
      read.append(header.name).append(header.value.value_or(""));
    }
  }
  return 0;
}
