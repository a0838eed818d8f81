// HostSearch decides in which order one attempt to connect tries the hosts of a connection string.
//
// A host that stays silent costs a timeout. All connections of a thread share what they have learnt
// of such hosts, and try them last until one answers again. No host is ever left out. libpq walks
// the list, so target_session_attrs keeps its meaning. Thread: the one that connects. It blocks
// only to look up the name of a silent host, as libpq would. Limits: the last 256 silent addresses.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "postgres/client/conninfo.h"

namespace outrider {

/// One address of one host.
struct Endpoint {
  std::string host;
  std::string port;
  std::string ip;  ///< Empty for a Unix socket, and for a name that is not looked up.

  bool operator==(const Endpoint&) const = default;
  /// HOST:PORT, with the address if the host is a name.
  std::string text() const;
};

class HostSearch {
 public:
  /// Moves the silent hosts to the end of the lists, those that this search has given up last.
  void arrange(ConninfoParameters& parameters);

  /// Waiting for it is in vain: this search has given it up, or another connection has just waited
  /// for it as long as `timeout`.
  bool is_hopeless(const Endpoint& endpoint, std::chrono::milliseconds timeout) const;
  /// Returns whether there is an endpoint that this search has not given up. `parameters` are
  /// arranged for the next try.
  bool give_up(const Endpoint& endpoint, ConninfoParameters& parameters);

  static void note_silence(const Endpoint& endpoint, std::chrono::milliseconds waited);
  static void note_answer(const Endpoint& endpoint);
  /// Whether every host of the connection string was silent when it was last tried.
  static bool are_all_silent(const ConninfoParameters& parameters);

 private:
  std::vector<Endpoint> given_up_;
  std::size_t endpoints_ = 1;
  std::uint64_t arranged_after_ = 0;  ///< The number of the newest silence that the order reflects.
};

}  // namespace outrider
