// Listening sockets from a text like "127.0.0.1:9640", as the option `http.listen` gives it.
//
// Errors: `configuration`, with the address in the message and what to change in the hint. A host
// name is looked up with getaddrinfo, which may block. Thread: before the loop turns.
#pragma once

#include <string>

#include "base/result.h"

namespace outrider {

struct ListenAddress {
  std::string host;  ///< Empty: all addresses.
  std::string port;
};

/// "host:port", "[v6 address]:port" or ":port".
Result<ListenAddress> parse_listen_address(const std::string& listen);

/// The descriptor is listening and non-blocking; the caller closes it.
Result<int> open_listen_socket(const std::string& listen);

/// Whether the socket is bound to an address that only this machine can reach.
bool is_bound_to_loopback(int socket);

}  // namespace outrider
