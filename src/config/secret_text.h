// The type of an option that may hold a secret.
//
// The command line masks the value of every option of this type.
#pragma once

#include <string>

namespace outrider {

/// Text that may contain ${env:NAME} or ${file:path}. These references are resolved at each use
/// (config/secrets.h), so that a rotated secret is picked up and nothing secret is ever printed.
struct SecretText {
  std::string raw;

  bool empty() const { return raw.empty(); }
  bool operator==(const SecretText&) const = default;
};

}  // namespace outrider
