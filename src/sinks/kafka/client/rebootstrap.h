// Rebootstrap gives a client its bootstrap servers back after a cluster has reported no brokers.
//
// A cluster reports none while all of them are fenced, as during a restart. Since 2.10 librdkafka
// then drops every address, and a race can cancel its own recovery (librdkafka issue 5301).
#pragma once

#include <chrono>

#include "base/loop/event_loop.h"
#include "sinks/kafka/client/handles.h"

namespace outrider {

class Rebootstrap {
 public:
  /// Checks the client at most once per second, without blocking.
  void drive(rd_kafka_t* client, MonoTime now);

 private:
  MonoTime check_at_{};
  MonoTime added_at_{};
  /// Attempts back off because librdkafka keeps a copy of each server list that is added.
  std::chrono::seconds backoff_{};
};

}  // namespace outrider
