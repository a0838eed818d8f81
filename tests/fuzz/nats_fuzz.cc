// Any bytes as an answer: only a stream's name and a sequence count as stored. As a subject and as
// a header: nothing that the server would take for a command.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "sinks/nats/nats_message.h"
#include "sinks/nats/stream_whereabouts.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace outrider;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const std::optional<SendOutcome> ack = read_nats_ack(text, "s");
  if (ack && ack->kind == SendOutcome::Kind::delivered) {
    OUTRIDER_CHECK(text.find_first_of("123456789") != text.npos, "an ack has a sequence");
  }
  (void)read_nats_stream_name(text);
  StreamWhereabouts whereabouts;
  whereabouts.take_answer(text);
  OUTRIDER_CHECK(whereabouts.is_new_stream(text), "the first stream is new");
  OUTRIDER_CHECK(!whereabouts.is_new_stream(text), "a stream is asked about once");
  (void)nats_denial_names(text, "s");
  if (is_nats_subject(text)) {
    OUTRIDER_CHECK(text.find_first_of(" \t\r\n*>") == text.npos, "a subject is one word");
  }
  Record record;
  record.key = text;
  record.headers = {{text, text}};
  NatsConfig config;
  if (size % 2 == 0) config.id_header = text;
  nats_headers(*make_message(record, "id"), config, [&](const auto& name, const auto& value) {
    const std::string line = name + ": " + value;
    OUTRIDER_CHECK(line.find_first_of(std::string("\r\n\0", 3)) == line.npos, "one line");
    const bool is_id = name == "Nats-Msg-Id" && (value == "id" || value == config.id_header);
    OUTRIDER_CHECK(line.find("Nats-", is_id ? 1 : 0) == line.npos, "no command");
  });
  return 0;
}
