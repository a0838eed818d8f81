// Checks whether the outbox tables can be polled, using the same queries and rules as the relay.
//
// Blocks, and changes nothing. What is wrong with a table goes into DoctorInput::polling_fault and
// polling_warnings; an error is returned only if the tables cannot be listed.
#pragma once

#include "commands/doctor/doctor_input.h"
#include "postgres/client/sql_session.h"

namespace outrider {

Result<> read_polled_tables(SqlSession& session, DoctorInput& in);

}  // namespace outrider
