// Any bytes as a broker's side of a connection: each message that is sent gets exactly one outcome.
// The same bytes as a list of hosts and as a name with placeholders.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>

#include "base/check.h"
#include "sinks/rabbitmq/confirm_channel.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace outrider;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  static_cast<void>(rabbit_addresses(bytes, false));
  static_cast<void>(NameTemplate::parse("option", bytes));

  constexpr std::size_t kStep = 11;
  constexpr std::uint64_t kMessagesMax = 6;
  MonoTime now;
  AmqpConnection connection({"/", "me", "secret", "fuzz", std::chrono::seconds(1)}, now);
  ConfirmChannel channel(MessageForm::make({}).value());
  Record record;
  record.topic = "t";
  std::uint64_t sent = 0;
  for (std::size_t at = 0; at < size; at += kStep) {
    now += std::chrono::milliseconds(500);
    const auto take = [&](const AmqpFrame& frame) { return channel.take(frame, now); };
    if (!connection.receive(bytes.substr(at, kStep), now, take)) break;
    if (connection.is_open() && !channel.is_attached()) channel.attach(connection, now);
    if (channel.admit(record, now) != ProduceStatus::accepted) continue;
    while (sent < kMessagesMax && channel.has_room()) {
      channel.send(++sent, make_message(record), now);
    }
  }
  channel.detach({});
  std::set<std::uint64_t> tickets;
  for (const SendOutcome& outcome : channel.outcomes()) tickets.insert(outcome.ticket);
  OUTRIDER_CHECK(tickets.size() == sent && channel.outcomes().size() == sent, "one outcome each");
  return 0;
}
