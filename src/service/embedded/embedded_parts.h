// What an EmbeddedRelay owns. Private to the files that define its members.
#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/json.h"
#include "service/embedded/relay_link.h"
#include "sinks/handler/handler_queue.h"

namespace outrider {

class EmbeddedRelay::Parts {
 public:
  explicit Parts(std::chrono::milliseconds timeout) : operation_timeout_(timeout) {}

  /// The relay's thread. `started` gets the error that prevents a start, or nothing.
  void run(const EmbeddedOptions& options, std::promise<Trouble> started);

  struct Outcome {
    std::vector<JsonDom> rows;
    JsonDom result;
  };
  /// Has the relay carry out a command of the control protocol. Throws RelayError.
  Outcome command(std::string name, ControlArguments arguments);

  const std::shared_ptr<HandlerQueue> queue = std::make_shared<HandlerQueue>();
  /// A thread that reads the configuration may outlive the relay, and has a share.
  const std::shared_ptr<RelayLink> link = std::make_shared<RelayLink>();
  std::mutex reloading;  ///< Keeps each new text together with its reload.
  std::thread thread;

 private:
  const std::chrono::milliseconds operation_timeout_;
};

}  // namespace outrider
