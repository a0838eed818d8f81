// SessionSetup finds out which of a new session's settings the server takes.
//
// It asks for all of them in one statement, which is usually the end of it. After a refusal it asks
// for the essential ones, and then adds the conveniences one by one. It goes by no SQLSTATE or
// wording, since platforms and proxies refuse in their own ways. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace outrider {

using SettingNames = std::set<std::string>;

/// Makes a server notice that the client of a running statement is gone. Windows has no such check.
inline constexpr char kClientCheckSetting[] = "client_connection_check_interval";

class SessionSetup {
 public:
  enum class Step : std::uint8_t { ask_again, done, failed };

  explicit SessionSetup(SettingNames conveniences) : conveniences_(std::move(conveniences)) {}

  /// The settings that the next statement has to leave out.
  const SettingNames& left_out() const { return left_out_; }

  /// Takes the outcome of that statement. `failed`: the server refuses an essential setting.
  Step take(bool refused);

 private:
  SettingNames conveniences_;
  SettingNames left_out_;
  bool is_searching_ = false;
  std::vector<std::string> untried_;
  std::string on_trial_;
};

}  // namespace outrider
