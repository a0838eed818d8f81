// rabbitmq_limit PORT EXCHANGE ROWS WINDOW: the most that a bare client gets into RabbitMQ.
//
// Publishes made-up events 1 to ROWS to 127.0.0.1 with the relay's durability: persistent,
// mandatory and confirmed. WINDOW messages may be unconfirmed, whatever their keys. Ends with 1 at
// the first that is refused or returned.
#if __has_include(<rabbitmq-c/amqp.h>)
#include <rabbitmq-c/amqp.h>
#include <rabbitmq-c/tcp_socket.h>
#else
#include <amqp.h>
#include <amqp_tcp_socket.h>
#endif

#include <array>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <string>

#include "bench/payload.h"

namespace {

constexpr amqp_channel_t kChannel = 1;
constexpr std::uint64_t kKeys = 1'000;
constexpr std::size_t kPayloadBytes = 160;

void require(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "rabbitmq_limit: %s failed\n", what);
  std::exit(1);
}

amqp_connection_state_t open_connection(int port) {
  amqp_connection_state_t connection = amqp_new_connection();
  require(amqp_socket_open(amqp_tcp_socket_new(connection), "127.0.0.1", port) == 0, "connecting");
  const amqp_rpc_reply_t login = amqp_login(connection, "/", 0, AMQP_DEFAULT_FRAME_SIZE, 0,
                                            AMQP_SASL_METHOD_PLAIN, "guest", "guest");
  require(login.reply_type == AMQP_RESPONSE_NORMAL, "the login");
  require(amqp_channel_open(connection, kChannel) != nullptr, "opening a channel");
  require(amqp_confirm_select(connection, kChannel) != nullptr, "asking for confirms");
  return connection;
}

amqp_table_entry_t text_header(const char* name, const char* value) {
  amqp_table_entry_t entry{};
  entry.key = amqp_cstring_bytes(name);
  entry.value.kind = AMQP_FIELD_KIND_UTF8;
  entry.value.value.bytes = amqp_cstring_bytes(value);
  return entry;
}

void publish(amqp_connection_state_t connection, const char* exchange, std::uint64_t number) {
  std::array<char, 48> id{};
  std::snprintf(id.data(), id.size(), "00000000-0000-4000-8000-%012" PRIu64, number);
  const std::string key = "key-" + std::to_string(number % kKeys);
  const std::string payload = outrider::bench::make_payload(number, kPayloadBytes);
  std::array headers = {text_header("id", id.data()), text_header("key", key.c_str())};
  amqp_basic_properties_t properties{};
  properties._flags =
      AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_HEADERS_FLAG;
  properties.delivery_mode = AMQP_DELIVERY_PERSISTENT;
  properties.message_id = amqp_cstring_bytes(id.data());
  properties.headers = {static_cast<int>(headers.size()), headers.data()};
  require(amqp_basic_publish(connection, kChannel, amqp_cstring_bytes(exchange),
                             amqp_cstring_bytes("OrderPlaced"), 1, 0, &properties,
                             amqp_cstring_bytes(payload.c_str())) == 0,
          "publishing");
}

/// Waits for one confirm, and takes those that have come with it.
void take_confirms(amqp_connection_state_t connection, std::set<std::uint64_t>& unconfirmed) {
  do {
    amqp_frame_t frame{};
    require(amqp_simple_wait_frame(connection, &frame) == 0, "reading");
    require(
        frame.frame_type == AMQP_FRAME_METHOD && frame.payload.method.id == AMQP_BASIC_ACK_METHOD,
        "a message");
    const auto* ack = static_cast<const amqp_basic_ack_t*>(frame.payload.method.decoded);
    if (ack->multiple != 0) {
      unconfirmed.erase(unconfirmed.begin(), unconfirmed.upper_bound(ack->delivery_tag));
    } else {
      unconfirmed.erase(ack->delivery_tag);
    }
  } while (amqp_data_in_buffer(connection) != 0);
  amqp_maybe_release_buffers(connection);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::fputs("usage: rabbitmq_limit PORT EXCHANGE ROWS WINDOW\n", stderr);
    return 64;
  }
  const std::uint64_t rows = std::stoull(argv[3]);
  const std::uint64_t window = std::stoull(argv[4]);
  amqp_connection_state_t connection = open_connection(std::stoi(argv[1]));
  std::set<std::uint64_t> unconfirmed;
  for (std::uint64_t number = 1; number <= rows; ++number) {
    while (unconfirmed.size() >= window) take_confirms(connection, unconfirmed);
    publish(connection, argv[2], number);
    unconfirmed.insert(unconfirmed.end(), number);
  }
  while (!unconfirmed.empty()) take_confirms(connection, unconfirmed);
  amqp_connection_close(connection, AMQP_REPLY_SUCCESS);
  amqp_destroy_connection(connection);
  return 0;
}
