// Imports the Kafka producer's SASL login from a connector's file: password, OIDC or MSK IAM.
//
// Each function imports one key (connector_keys.h). Pure.
#pragma once

#include <string>

#include "formats/debezium/import/import_draft.h"

namespace outrider {

KeyVerdict take_sasl_mechanism(ImportDraft& draft, const std::string& value);
KeyVerdict take_jaas(ImportDraft& draft, const std::string& value);
KeyVerdict take_callback_handler(ImportDraft& draft, const std::string& value);
KeyVerdict take_token_endpoint(ImportDraft& draft, const std::string& value);

}  // namespace outrider
