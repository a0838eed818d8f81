// HttpCommands: lets HTTP clients run the control socket's commands, as far as their token allows.
//
// It carries out nothing itself: a request that passes the allow-list is submitted to the
// ControlServer, and the lines of the answer are sent back. What needs the admin token is logged.
// Configuration, server and log outlive it. Thread: loop. Errors: told to the client. Limits: the
// commands at once, and the time that one is waited for. See docs/internals/design/program.md.
#pragma once

#include "config/config.h"
#include "service/control/control_server.h"
#include "service/observe/http_endpoint.h"
#include "service/observe/log.h"

namespace outrider {

class HttpCommands {
 public:
  HttpCommands(const HttpConfig& config, ControlServer& server, Log& log, const Clock& clock)
      : config_(config), server_(server), log_(log), clock_(clock) {}

  /// POST /command, whose body is a request of the control protocol. The caller has checked that
  /// the client may read.
  HttpAnswer post(const HttpRequest& http, bool admin);
  /// GET /trace, which is answered with the result alone.
  HttpAnswer trace(const HttpRequest& http);

 private:
  HttpAnswer refuse(const HttpRequest& http, std::string message, std::string hint);
  HttpAnswer submit(ControlRequest request, bool admin);

  const HttpConfig& config_;
  ControlServer& server_;
  Log& log_;
  const Clock& clock_;
};

}  // namespace outrider
