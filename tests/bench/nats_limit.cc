// nats_limit PORT SUBJECT ROWS WINDOW: the most that a bare nats.c publisher gets into JetStream.
//
// Publishes made-up events 1 to ROWS to 127.0.0.1 with the relay's headers. WINDOW messages may be
// unacknowledged, whatever their keys. Ends with 1 at the first that is refused.
#include <nats/nats.h>

#include <array>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "bench/payload.h"

namespace {

constexpr std::uint64_t kKeys = 1'000;
constexpr std::size_t kPayloadBytes = 160;

void require(natsStatus status) {
  if (status == NATS_OK) return;
  std::fprintf(stderr, "nats_limit: %s\n", natsStatus_GetText(status));
  std::_Exit(1);
}

void publish(jsCtx* stream, const char* subject, std::uint64_t number) {
  const std::string payload = outrider::bench::make_payload(number, kPayloadBytes);
  natsMsg* message = nullptr;
  require(
      natsMsg_Create(&message, subject, nullptr, payload.data(), static_cast<int>(payload.size())));
  std::array<char, 72> id{};
  std::snprintf(id.data(), id.size(), "00000000-0000-4000-8000-%012" PRIu64, number);
  require(natsMsgHeader_Set(message, "id", id.data()));
  std::snprintf(id.data(), id.size(), "%064" PRIu64, number);
  require(natsMsgHeader_Set(message, "Nats-Msg-Id", id.data()));
  require(natsMsgHeader_Set(message, "key", ("key-" + std::to_string(number % kKeys)).c_str()));
  require(js_PublishMsgAsync(stream, &message, nullptr));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::fputs("usage: nats_limit PORT SUBJECT ROWS WINDOW\n", stderr);
    return 64;
  }
  natsConnection* connection = nullptr;
  require(natsConnection_ConnectTo(&connection, (std::string("127.0.0.1:") + argv[1]).c_str()));
  jsOptions options;
  require(jsOptions_Init(&options));
  options.PublishAsync.MaxPending = std::stoll(argv[4]);
  options.PublishAsync.StallWait = 60'000;
  options.PublishAsync.ErrHandler = [](jsCtx*, jsPubAckErr*, void*) { require(NATS_ERR); };
  jsCtx* stream = nullptr;
  require(natsConnection_JetStream(&stream, connection, &options));
  const std::uint64_t rows = std::stoull(argv[3]);
  for (std::uint64_t number = 1; number <= rows; ++number) publish(stream, argv[2], number);
  require(js_PublishAsyncComplete(stream, nullptr));
  jsCtx_Destroy(stream);
  natsConnection_Destroy(connection);
  return 0;
}
