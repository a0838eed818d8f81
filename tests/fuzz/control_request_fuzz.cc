// Any bytes as a control request, which HTTP clients can send: what is accepted is written and read
// back as the same request.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/utf8.h"
#include "service/control/control_request.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace outrider;
  std::string text(reinterpret_cast<const char*>(data), size);
  const Result<ControlRequest> request = parse_control_request(text);
  if (!request) {
    const std::string line = control_error_line(request.error());
    OUTRIDER_CHECK(line.find('\n') == line.npos && JsonDom::parse(line), "an error is one line");
    return 0;
  }
  OUTRIDER_CHECK(request->peer.empty() && request->uid == 0, "a client cannot say who it is");
  // The writer replaces invalid UTF-8, which an escape can make too.
  if (!is_utf8(text) || text.find("\\u") != text.npos) return 0;
  std::string line = control_request_line(request->command, request->arguments);
  const Result<ControlRequest> again = parse_control_request(line);
  OUTRIDER_CHECK(
      again && again->command == request->command && again->arguments == request->arguments,
      "a request survives a round trip");
  return 0;
}
