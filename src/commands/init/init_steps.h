// The steps of `outrider init`: which statements the database lacks, and their list or their run.
//
// Both tell only of steps that change something, and of many alike only the first few. They print
// to standard output, and block. Errors are those of the session, with a hint where one is known.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "commands/init/init_command.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

inline constexpr char kInitLacksPrivilege[] = "42501";

struct InitStep {
  InitStatement statement;
  bool is_there = false;
};

/// `session` is null if there is no database to look at.
Result<std::vector<InitStep>> plan_steps(SqlSession* session, const PipelineConfig& pipeline,
                                         const InitOptions& options);
std::vector<InitStatement> missing_statements(const std::vector<InitStep>& steps);

/// Lists the steps that are not there. `database` is empty if none was looked at.
void print_init_plan(const std::vector<InitStep>& steps, const std::string& database);
void print_nothing_to_add(const std::string& database);

/// Runs statements in order, and says what each did, once: a transaction may have to be repeated.
/// What the constructor's arguments refer to must outlive it.
class StepRunner {
 public:
  /// `notice` is printed before the first step that is told of.
  StepRunner(SqlSession& session, const ServerFacts& facts, const InitFlags& flags,
             std::string notice);

  /// `number` counts from one.
  Result<> run(const InitStep& step, std::size_t number);
  void restart();
  /// Ends the list. The step that was under way is not tried again as it is.
  void end_list();
  /// Prints what an administrator has to run. Fails if the server has refused a statement.
  Result<> hand_over(const PipelineConfig& pipeline);

  bool has_told() const { return heading_.empty(); }
  bool has_made_slot() const { return has_made_slot_; }

 private:
  void open_line(const InitStatement& statement);
  Result<const char*> attempt_and_compare(const InitStatement& statement);
  Result<const char*> attempt(const InitStatement& statement);
  Result<const char*> keep(const InitStatement& statement);
  bool is_for_administrator(const std::string& code, InitPart part) const;
  const char* leave(const InitStatement& statement);
  Result<QueryResult> execute(const InitStatement& statement);
  Error explain(Error error, InitPart part) const;

  SqlSession& session_;
  const ServerFacts& facts_;
  const InitFlags& flags_;
  std::string heading_;   ///< Empty once it is printed.
  std::size_t told_ = 0;  ///< The last step whose outcome is printed or left out.
  std::map<InitPart, std::size_t> lines_;
  std::size_t unlisted_ = 0;  ///< Steps that are done, and got no line.
  bool line_open_ = false;
  bool has_made_slot_ = false;
  bool has_left_slot_ = false;
  std::string left_;              ///< The psql script for an administrator.
  std::optional<Error> refusal_;  ///< Of the first statement in it that failed.
  bool extra_refused_ = false;    ///< An extra was refused, and later extras build on it.
};

}  // namespace outrider
