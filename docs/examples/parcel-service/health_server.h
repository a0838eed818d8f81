// The service's health checks and metrics over HTTP, by libmicrohttpd.
//
//   /livez    fails only if the relay hangs, which a restart mends
//   /readyz   whether the service takes requests; the relay has no say, since events can wait
//   /relay    how the relay fares, for people and alerts, and never for a load balancer
//   /metrics  the relay's metrics
#pragma once

#include <arpa/inet.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <outrider/embedded.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace tracking {

class HealthServer {
 public:
  /// Listens on loopback. In a container, listen on the address that the probes use.
  HealthServer(std::uint16_t port, const outrider::EmbeddedRelay& relay) : relay_(relay) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    server_.reset(MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION,
                                   port, nullptr, nullptr, &HealthServer::on_request, this,
                                   MHD_OPTION_SOCK_ADDR, &address, MHD_OPTION_END));
    if (!server_) throw std::runtime_error("cannot listen on port " + std::to_string(port));
  }

  void begin_shutdown() { takes_requests_ = false; }

 private:
  using Answer = std::pair<unsigned, std::string>;

  static Answer verdict(bool is_good, const std::string& text) {
    return {is_good ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, text + "\n"};
  }

  Answer answer(std::string_view path) const {
    if (path == "/readyz") return verdict(takes_requests_, takes_requests_ ? "ok" : "stopping");
    if (path == "/metrics") return {MHD_HTTP_OK, relay_.metrics()};
    if (path != "/livez" && path != "/relay") return {MHD_HTTP_NOT_FOUND, ""};
    const outrider::RelayStatus status = relay_.status();
    const bool is_well = status.ready && !status.events_may_be_missing && status.dead_letters == 0;
    return verdict(path == "/livez" ? status.alive : is_well, status.reason);
  }

  static MHD_Result on_request(void* self, MHD_Connection* connection, const char* path,
                               const char* /*method*/, const char* /*version*/,
                               const char* /*body*/, std::size_t* /*size*/, void** /*state*/) {
    auto [code, text] = static_cast<const HealthServer*>(self)->answer(path);
    MHD_Response* const response =
        MHD_create_response_from_buffer(text.size(), text.data(), MHD_RESPMEM_MUST_COPY);
    const MHD_Result queued = MHD_queue_response(connection, code, response);
    MHD_destroy_response(response);
    return queued;
  }

  const outrider::EmbeddedRelay& relay_;
  std::atomic<bool> takes_requests_ = true;
  std::unique_ptr<MHD_Daemon, decltype(&MHD_stop_daemon)> server_{nullptr, &MHD_stop_daemon};
};

}  // namespace tracking
