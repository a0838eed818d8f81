// A link with a round trip, for kernels without netem.
//
// Makes the TUN device DEVICE. An IPv4 packet that leaves through it comes back in after half of
// the round trip, with source and destination exchanged, which keeps every checksum right. So a
// server on the device's own address is reached from afar at any other address of its network, by
// real TCP. Segmentation offload is on, as on a network card. Prints "ready", then runs until it is
// killed.
//
// Usage: delay_line DEVICE ROUND_TRIP_US
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string_view>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kOffloadHeaderBytes = 10;
constexpr std::size_t kSourceAt = kOffloadHeaderBytes + 12;
constexpr std::size_t kAddressBytes = 4;
constexpr std::size_t kPacketBytesMax = kOffloadHeaderBytes + 65'536;
/// Packets leave in groups, as after a card's interrupt moderation; none is later by more than
/// this.
constexpr std::chrono::microseconds kTick{100};

struct Packet {
  Clock::time_point due;
  std::vector<char> bytes;
};

int open_device(std::string_view name) {
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  const bool made = device >= 0 && ioctl(device, TUNSETIFF, &request) == 0 &&
                    ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) == 0;
  return made ? device : -1;
}

/// False if there was none.
bool take_packets(int device, Clock::duration delay, std::deque<Packet>& line) {
  static std::vector<char> buffer(kPacketBytesMax);
  const Clock::time_point due = Clock::now() + delay;
  bool any = false;
  for (ssize_t size = 0; (size = read(device, buffer.data(), buffer.size())) > 0; any = true) {
    if (buffer[kOffloadHeaderBytes] >> 4 != 4) continue;
    char* const source = &buffer[kSourceAt];
    std::swap_ranges(source, source + kAddressBytes, source + kAddressBytes);
    line.push_back({due, {buffer.begin(), buffer.begin() + size}});
  }
  return any;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: delay_line DEVICE ROUND_TRIP_US\n", stderr);
    return 64;
  }
  const int device = open_device(argv[1]);
  if (device < 0) {
    std::perror("cannot make the TUN device");
    return 1;
  }
  const std::chrono::microseconds delay(std::strtoll(argv[2], nullptr, 10) / 2);
  // A wire does not wait for a processor. Without the right to that, it is merely less exact.
  const sched_param priority{.sched_priority = 1};
  static_cast<void>(sched_setscheduler(0, SCHED_FIFO, &priority));
  std::puts("ready");
  std::fflush(stdout);
  std::deque<Packet> line;
  while (true) {
    for (; !line.empty() && line.front().due <= Clock::now(); line.pop_front()) {
      static_cast<void>(!write(device, line.front().bytes.data(), line.front().bytes.size()));
    }
    const bool busy = take_packets(device, delay, line);
    const Clock::duration wait = busy || line.empty() ? kTick : line.front().due - Clock::now();
    const timespec timeout{0, std::max(std::chrono::nanoseconds(wait).count(), 0L)};
    pollfd readable{device, POLLIN, 0};
    ppoll(&readable, busy ? 0 : 1, busy || !line.empty() ? &timeout : nullptr, nullptr);
  }
}
