// read_input(): asks PostgreSQL and the broker all that the checks of `outrider doctor` rest on.
//
// Reads only; what cannot be read is noted in the input and hides nothing else. Blocks: about a
// second where all is well, at most half a minute where nothing answers. Thread: its own command.
#pragma once

#include <string>
#include <vector>

#include "commands/doctor/doctor_input.h"
#include "postgres/client/sql_session.h"

namespace outrider {

struct DoctorFlags {
  std::string pipeline;             ///< Empty: every one.
  std::vector<std::string> topics;  ///< Of events, besides those that are known.
  bool json = false;
  bool list = false;
  bool all = false;  ///< Also print the checks that found nothing wrong.
  bool test_event = false;
};

DoctorInput read_input(const Config& config, const PipelineConfig& pipeline,
                       const DoctorFlags& flags, std::vector<Error> problems);

}  // namespace outrider
