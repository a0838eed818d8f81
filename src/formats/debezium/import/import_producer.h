// Gives a connector's file the defaults of the Java producer that Debezium sends with.
//
// Only settings that a consumer or broker can notice are taken, and only where ours differ and the
// file names none. docs/guides/migrating.md compares them all. Pure; no errors.
#pragma once

#include "formats/debezium/import/import_draft.h"

namespace outrider {

/// `is_of_server`: the file is Debezium Server's, whose producer lacks Kafka Connect's client id.
void take_producer_defaults(ImportDraft& draft, bool is_of_server);

}  // namespace outrider
