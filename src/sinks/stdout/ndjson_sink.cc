#include "sinks/stdout/ndjson_sink.h"

#include <string_view>

#include "base/base64.h"
#include "base/json.h"
#include "base/utf8.h"

namespace outrider {
namespace {

constexpr JsonEscapes kDryRunEscapes{.short_forms = "\"\\", .sanitize = false};

void append_bytes(JsonWriter& json, std::optional<std::string_view> bytes) {
  if (!bytes) {
    json.null();
  } else if (is_utf8(*bytes)) {
    json.text(*bytes);
  } else {
    json.open_object().name("base64").text(base64(*bytes, Base64::standard)).close_object();
  }
}

}  // namespace

std::string record_as_json(const KafkaRecord& record) {
  JsonWriter json(kDryRunEscapes);
  json.open_object().name("topic").text(record.topic);
  if (record.partition) {
    json.name("partition").number(std::int64_t{*record.partition});
  }
  json.name("timestamp").number(record.timestamp_ms);
  append_bytes(json.name("key"), record.key);
  json.name("headers").open_array();
  for (const RecordHeader& header : record.headers) {
    append_bytes(json.open_array().text(header.name), header.value);
    json.close_array();
  }
  append_bytes(json.close_array().name("value"), record.value);
  return json.close_object().json();
}

Result<> NdjsonSink::drive(Now) {
  if (std::fflush(out_) != 0 || std::ferror(out_) != 0) {
    return fail(ErrorKind::configuration, "cannot write records to standard output",
                "keep the reading end of the pipe open for as long as the dry run lasts");
  }
  return {};
}

ProduceResult NdjsonSink::produce(const KafkaRecord& record, std::uint64_t sequence, ProduceOptions,
                                  Now) {
  line_ = record_as_json(record);
  line_ += '\n';
  // A failed write is seen by drive(); nothing is confirmed in a dry run.
  (void)std::fwrite(line_.data(), 1, line_.size(), out_);
  delivered_.push_back(sequence);
  return ProduceStatus::accepted;
}

bool NdjsonSink::next_report(SinkReport& report) {
  if (delivered_.empty()) {
    return false;
  }
  report = Delivered{delivered_.front()};
  delivered_.pop_front();
  return true;
}

}  // namespace outrider
