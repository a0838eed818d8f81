// Any bytes as an answer of SQS: an entry is stored only by a status 200 that names it, and an
// error is one line. The same bytes as the parts of a record: the entry is JSON within SQS's rules.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/base64.h"
#include "base/check.h"
#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "sinks/sqs/sqs_answer.h"
#include "sinks/sqs/sqs_entry.h"

namespace outrider {
namespace {

void as_answer(long status, const std::string& body) {
  const SqsBatchAnswer answer = read_sqs_batch_answer({status, body}, 3);
  OUTRIDER_CHECK(answer.entries.size() == 3, "each entry has a result");
  for (std::size_t index = 0; index < 3; ++index) {
    if (const auto& fault = answer.entries[index]) {
      const std::string text = describe(explain_sqs_fault(*fault, {}, "/q"));
      OUTRIDER_CHECK(text.size() < 400 && text.find('\n') == text.npos, "an error is one line");
      continue;
    }
    std::size_t named = 0;
    for (const JsonDom& result : JsonDom::parse(body).value()["Successful"].elements()) {
      if (result["Id"].text() == std::to_string(index)) ++named;
    }
    OUTRIDER_CHECK(status == 200 && named == 1, "only the answer's word stores an entry");
  }
}

void as_record(const std::string& text) {
  const std::vector<std::string_view> parts = split_at(text, '|');
  Record record;
  record.value = parts.front();
  record.key = parts.back();
  for (std::size_t at = 1; at + 1 < parts.size(); at += 2) {
    record.headers.push_back({parts[at], parts[at + 1]});
  }
  SqsTarget target;
  target.fifo = true;
  const std::string json = "{" + make_sqs_entry(record, "identity", target).members + "}";
  const JsonDom entry = JsonDom::parse(json).value();
  const JsonDom attributes = entry["MessageAttributes"];
  OUTRIDER_CHECK(is_utf8(json) && is_sqs_group_id(entry["MessageGroupId"].text()) &&
                     attributes.members().size() <= kSqsAttributesMax,
                 "SQS takes the entry");
  const std::string encoding = attributes["outrider.body"]["StringValue"].text();
  std::string body = encoding == "empty" ? "" : entry["MessageBody"].text();
  if (encoding == "base64") body = decode_base64(body, Base64::standard).value();
  OUTRIDER_CHECK(body == parts.front(), "the value can be restored");

  std::size_t headers = 0;
  for (const auto& [name, value] : attributes.members()) {
    if (name == "outrider.headers") {
      headers += JsonDom::parse(value["StringValue"].text()).value().elements().size();
    } else if (name != "outrider.body" && name != "outrider.key") {
      ++headers;
    }
  }
  OUTRIDER_CHECK(headers == record.headers.size(), "no header is lost");
}

}  // namespace
}  // namespace outrider

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  for (const long status : {200, 400, 503}) outrider::as_answer(status, text);
  outrider::as_record(text);
  outrider::SqsConfig config;
  config.queue_url = config.endpoint = text;
  static_cast<void>(outrider::SqsTarget::of(config));
  return 0;
}
