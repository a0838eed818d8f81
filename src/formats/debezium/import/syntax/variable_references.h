// Reads a variable's value as the program does that starts Debezium Server: a shell, Compose or
// Kubernetes.
//
// Each of them fills in references before the server sees the value. A variable that the file has
// assigned earlier is filled in here too. Any other becomes ${NAME} or ${NAME:default}, which
// ServerExpressions then looks up. Pure. Limit: a value stops growing at kAssignedBytesMax.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace outrider {

inline constexpr std::size_t kAssignedBytesMax = std::size_t{64} << 10U;

using AssignedVariables = std::map<std::string, std::string, std::less<>>;

/// Reads what follows "NAME=" in a script, up to the first blank or semicolon outside quotes.
std::string shell_value(std::string_view text, const AssignedVariables& assigned);

/// Reads a value of a Compose file's `environment`, in which "$$" stands for "$".
std::string compose_value(std::string_view text);

/// Reads a value of a container's `env`, in which $(NAME) names an earlier entry.
std::string container_value(std::string_view text, const AssignedVariables& assigned);

}  // namespace outrider
