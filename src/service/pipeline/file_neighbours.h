// Finds the other pipelines of a configuration file that read a pipeline's database.
//
// It compares the host, port and database of their DSNs, and opens no connection. A pipeline whose
// table settings are invalid is left out, since check_pipeline() reports it.
#pragma once

#include <set>
#include <string>

#include "config/config.h"
#include "postgres/catalog/other_pipelines.h"

namespace outrider {

/// Returns source.dsn. References to secrets stay unexpanded if those are not on this machine.
std::string comparable_conninfo(const PipelineConfig& pipeline);

OtherPipelines other_pipelines_of(const PipelineConfig& pipeline);

/// The names of the file's pipelines whose DSN has another host, port or database.
std::set<std::string> pipelines_elsewhere(const PipelineConfig& pipeline);

}  // namespace outrider
