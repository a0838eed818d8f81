// What all pipelines of a file need of each PostgreSQL server, and what that server allows.
//
// Each DSN is asked which server it leads to, so its spelling does not matter. A DSN that does not
// answer is left out, and its pipeline is named. survey_capacity() blocks, and only reads.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"

namespace outrider {

/// The connections that count against one limit: that of a server, a database or a role.
struct ConnectionBudget {
  std::int64_t limit = -1;     ///< Negative: there is none.
  std::int64_t of_others = 0;  ///< Open now, and not Outrider's.
  std::int64_t lasting = 0;
  std::int64_t passing = 0;
  std::set<std::string> pipelines = {};
};

struct ServerCapacity {
  std::int64_t max_connections = 0;
  ConnectionBudget connections;  ///< Its limit is without the reserved ones.
  std::map<std::string, ConnectionBudget> by_database;
  std::map<std::string, ConnectionBudget> by_role;

  std::set<std::string> sources;  ///< The pipelines whose source.dsn leads here.
  std::set<std::string> wanted_slots;
  std::set<std::string> present_slots;
  std::set<std::string> active_slots;
  std::int64_t senders = 0;  ///< In use now, without doctor's own.

  /// Both are for all pipelines of the file and for what else the server has now.
  std::int64_t slots_needed() const;
  std::int64_t senders_needed() const;
};

struct CapacitySurvey {
  std::map<std::string, ServerCapacity> servers;  ///< By an identity that means nothing else.
  std::set<std::string> unreached;                ///< Pipelines.
  std::set<std::string> pooled;  ///< Pipelines with connections that a pooler shares.

  /// Null if the pipeline's source.dsn did not answer.
  const ServerCapacity* source_of(const std::string& pipeline) const;
};

CapacitySurvey survey_capacity(const std::vector<PipelineConfig>& pipelines);

}  // namespace outrider
