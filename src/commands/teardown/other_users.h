// Finds who else may use the objects of a pipeline that are not tied to its slot.
//
// PostgreSQL does not record what a slot reads. So every other reader of the database counts as a
// user of every object, unless the configuration file, the event trigger or the catalog shows that
// it is not. Blocks; for commands. Errors are those of the session.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "postgres/client/sql_session.h"

namespace outrider {

/// Each user as a message names it, such as `pipeline "bills"` or `slot "debezium"`.
using UserNames = std::vector<std::string>;

struct OtherUsers {
  UserNames publication;
  bool publication_is_named = false;  ///< One of them is known to read it.
  std::map<QualifiedName, UserNames> tables;
  UserNames message_functions;
  UserNames dead_letters;
  UserNames checkpoints;
};

/// What is about to be removed.
struct Leaving {
  const PipelineConfig& pipeline;
  std::string database;
  std::string slot;  ///< Empty if the pipeline has none of its own.
  std::vector<QualifiedName> tables;
};

/// Takes some seconds if there are tables and a relay polls in the database.
Result<OtherUsers> find_other_users(SqlSession& session, const Config& config,
                                    const Leaving& leaving);

}  // namespace outrider
