// Creates a pipeline's schema registry client from its configuration.
//
// Nothing here makes a request. Thread: loop. Errors: `configuration`.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "config/config.h"
#include "formats/registry/schema_registry.h"

namespace outrider {

/// Creates a schema registry client, which is idle until used. Never returns null. With
/// `read_only`, the client looks schemas up instead of registering them.
std::unique_ptr<SchemaRegistry> make_schema_registry(const PipelineConfig& config, bool read_only);

/// Checks that a schema registry is configured if and only if the pipeline uses one.
Result<> check_registry_use(const PipelineConfig& config);

/// Creates the schema registry's HTTP transport, calling `resolve` to obtain its secrets.
Result<RegistryTransport> connect_registry(
    const SchemaRegistryConfig& config,
    const std::function<Result<std::string>(const SecretText&)>& resolve);

}  // namespace outrider
