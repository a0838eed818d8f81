// The checks of `outrider doctor` for Kafka.
//
// read_kafka() blocks while it queries the broker, and stores any errors in its result. The checks
// are pure.
#pragma once

#include <span>
#include <string>

#include "sinks/driver/sink_doctor.h"
#include "sinks/kafka/doctor_probe.h"

namespace outrider {

struct KafkaDoctorInput {
  bool has_kafka() const { return !kafka.unreachable; }

  PipelineConfig pipeline;
  std::string bootstrap_servers;
  std::string kafka_user;  ///< The principal, "User:NAME"; empty if unknown.
  bool kafka_login = false;
  KafkaFacts kafka;
};

using KafkaCheck = SinkCheck<KafkaDoctorInput>;

KafkaDoctorInput read_kafka(const SinkQuestion& question);
std::span<const KafkaCheck> kafka_checks();

}  // namespace outrider
