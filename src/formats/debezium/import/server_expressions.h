// Expands ${NAME}, ${NAME:default} and $$ in the values of Debezium Server's configuration.
//
// A name is an environment variable or another key of the file, as in Quarkus. References to
// Kafka's env, file and dir config providers are kept. The constructor's arguments must outlive the
// object. Pure. Limits: kDepthMax levels, and kWorkMax bytes read for all values together.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "formats/debezium/import/connector_setting.h"

namespace outrider {

using NamedTexts = std::map<std::string, std::string>;

class ServerExpressions {
 public:
  static constexpr int kDepthMax = 32;
  static constexpr std::size_t kWorkMax = std::size_t{4} << 20U;

  ServerExpressions(const NamedTexts& keys, const NamedTexts& environment)
      : keys_(keys), environment_(environment) {}

  /// Expands the ${…} expressions in the setting's value. An expression that cannot be expanded is
  /// kept, with a warning.
  void expand(ConnectorSetting& setting);

 private:
  bool append(std::string_view text, int depth, std::string& out);
  bool append_expression(std::string_view inside, int depth, bool is_in_secret, std::string& out);
  bool is_amid_secret(std::string_view before, std::string_view after) const;
  std::optional<std::string> variable_for(const std::string& name) const;

  const NamedTexts& keys_;
  const NamedTexts& environment_;
  std::size_t work_ = 0;
  bool is_password_ = false;
  bool is_secret_ = false;
  /// The delimiters within a secret that has several parts, such as a JAAS line or "user:password".
  std::string_view separators_;
  bool is_replacement_ = false;
  bool has_unknown_name_ = false;
};

}  // namespace outrider
