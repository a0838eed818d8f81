// Builds the requests and parses the replies of Confluent's REST API for schema ids.
//
// Pure. Errors are as in route/schema_ids.h and always have a code. An error quotes the registry's
// message only for an incompatible schema, because other replies may echo a schema or a credential.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "core/route/schema_ids.h"

namespace outrider {

inline constexpr char kSchemaNotRegistered[] = "SCHEMA_NOT_REGISTERED";

struct RegistryRequest {
  std::string path;
  std::string body;        ///< The POST body; if it is empty, the request is a GET.
  std::size_t server = 0;  ///< Which of the registry's URLs to try first.
};

struct RegistryReply {
  long status = 0;   ///< The HTTP status, or 0 without a reply.
  std::string body;  ///< The response body, or the error text if there was no response.
  bool tls_failed = false;
  std::size_t server = 0;
  std::string url = {};  ///< The URL of the server that was tried, without credentials.
};

RegistryRequest registry_request(const SchemaQuestion& question);

/// Returns the schema id in a reply. `type` is the expected schema type, or empty to accept any.
Result<std::uint32_t> read_registry_reply(const RegistryReply& reply, std::string_view subject,
                                          std::string_view type);

}  // namespace outrider
