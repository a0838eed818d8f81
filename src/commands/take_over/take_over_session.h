// TakeOverSession: the database connections, progress output and timeout of `outrider take-over`.
//
// Slots are managed through source.dsn, and the publication through --dsn if given. An open session
// holds an advisory lock that excludes other take-overs of the same slot. Calls block the command's
// thread.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "commands/take_over/take_over_command.h"
#include "commands/take_over/take_over_plan.h"
#include "postgres/client/sql_session.h"

namespace outrider {

class TakeOverSession {
 public:
  /// Both arguments must outlive the session. The caller must have applied with_native_columns() to
  /// `pipeline`.
  TakeOverSession(const PipelineConfig& pipeline, const TakeOverFlags& flags)
      : pipeline_(pipeline), flags_(flags) {}

  Result<TakeOverFacts> open();

  const SourceConfig& source() const { return pipeline_.source; }
  const TakeOverFlags& flags() const { return flags_; }
  int version_num() const { return version_num_; }
  MonoTime now() const { return clock_.now().mono; }
  SqlSession& slots() { return *slots_; }
  SqlSession& admin() { return admin_ ? *admin_ : *slots_; }

  Result<std::optional<SlotFacts>> slot(const std::string& name);
  Result<> enable_failover(const std::string& slot);

  /// Prints and flushes a line, unless it repeats the previous one.
  void say(const std::string& text);
  /// Prints `why` and pauses. Fails once --timeout has passed.
  Result<> wait(const std::string& why,
                std::chrono::milliseconds pause = std::chrono::milliseconds(100));

 private:
  Result<> exclude_others(const std::string& key);
  Result<> open_admin(TakeOverFacts& facts);

  const PipelineConfig& pipeline_;
  const TakeOverFlags& flags_;
  SystemClock clock_;
  MonoTime began_ = now();
  std::string conninfo_;
  std::unique_ptr<SqlSession> slots_;
  std::unique_ptr<SqlSession> admin_;
  /// A separate session for the advisory lock, used only behind a connection pooler.
  std::unique_ptr<SqlSession> lock_;
  int version_num_ = 0;
  std::string said_;
};

}  // namespace outrider
