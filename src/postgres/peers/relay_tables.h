// SQL about the tables of sql/relays.sql, which the relay, `init` and `teardown` share. The
// expressions need no privilege, and work whether or not the tables exist.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

inline constexpr char kRelayTables[] = "outrider.pauses, outrider.discards, outrider.active_relays";

/// A boolean expression: all of the tables exist.
std::string relay_tables_installed_sql();
/// A boolean expression: the role may write all of the tables, and the server is a primary. `role`
/// is an expression too.
std::string relay_tables_usable_sql(std::string_view role = "CURRENT_USER");

}  // namespace outrider
