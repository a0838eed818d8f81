// Confluent's REST interface, as far as ids go: the request for a question, and what a reply means.
//
// Pure. Errors are as in route/schema_ids.h and always have a code. Of a reply's text only the
// reason for an incompatibility is passed on: other replies may repeat a schema or a credential.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "outrider/route/schema_ids.h"

namespace outrider {

inline constexpr char kSchemaNotRegistered[] = "SCHEMA_NOT_REGISTERED";

struct RegistryRequest {
  std::string path;
  std::string body;        ///< Empty: GET.
  std::size_t server = 0;  ///< Which of the registry's URLs to try first.
};

struct RegistryReply {
  long status = 0;   ///< 0: there was no reply.
  std::string body;  ///< Or why there was none.
  bool tls_failed = false;
  std::size_t server = 0;
  std::string url = {};  ///< Without credentials.
};

RegistryRequest registry_request(const SchemaQuestion& question);

/// `type`: as in SchemaQuestion.
Result<std::uint32_t> read_registry_reply(const RegistryReply& reply, std::string_view subject,
                                          std::string_view type);

}  // namespace outrider
