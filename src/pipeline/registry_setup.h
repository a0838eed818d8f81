// The schema registry of a pipeline, from its configuration.
//
// Nothing here makes a request. Thread: loop. Errors: `configuration`.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "outrider/config/config.h"
#include "registry/schema_registry.h"

namespace outrider {

/// Never null; one that no mapper asks does nothing. `read_only`: see SchemaRegistry::Options.
std::unique_ptr<SchemaRegistry> make_schema_registry(const PipelineConfig& config, bool read_only);

/// Whether the section fits the rest of the pipeline: a registry exactly where one is used.
Result<> check_registry_use(const PipelineConfig& config);

/// The secrets are those that `resolve` gives.
Result<RegistryTransport> connect_registry(
    const SchemaRegistryConfig& config,
    const std::function<Result<std::string>(const SecretText&)>& resolve);

}  // namespace outrider
