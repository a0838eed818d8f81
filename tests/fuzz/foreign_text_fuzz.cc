// Any text as an error of libpq or librdkafka, and as a name in one, where it must decide nothing.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/text.h"
#include "postgres/client/sqlstate.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

void check_as_name(std::string name) {
  std::erase_if(name, [](char c) { return c == '"' || c == '\n'; });
  const Error database = classify_connect_failure(
      "connection to server on socket \"" + name + "\" failed: Connection refused", false);
  OUTRIDER_CHECK(database.kind == ErrorKind::transient && database.cause == ErrorCause::unreachable,
                 "a socket's directory decides nothing");
  std::erase_if(name, [](char c) { return !is_alnum(c) && c != '-' && c != '.'; });
  const Error broker = connection_error(RD_KAFKA_RESP_ERR__SSL,
                                        "ssl://" + name + ":9093/1: SSL handshake failed: no");
  OUTRIDER_CHECK(broker.cause == ErrorCause::tls, "a broker's name decides nothing");
}

void check_as_message(const std::string& text) {
  static_cast<void>(classify_connect_failure(text, false));
  for (const auto code : {RD_KAFKA_RESP_ERR__TRANSPORT, RD_KAFKA_RESP_ERR__AUTHENTICATION}) {
    static_cast<void>(connection_error(code, text));
  }
  const std::string bare = without_quoted(text);
  OUTRIDER_CHECK(without_quoted(bare) == bare, "nothing quoted is left");
  constexpr std::size_t kBytesMax = 20;
  const std::string line = one_line_of(text, kBytesMax);
  OUTRIDER_CHECK(line.size() <= kBytesMax && line.find('\n') == line.npos, "one short line");
}

}  // namespace
}  // namespace outrider

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  outrider::check_as_name(text);
  outrider::check_as_message(text);
  return 0;
}
