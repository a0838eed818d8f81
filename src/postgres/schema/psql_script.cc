#include "postgres/schema/psql_script.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/plpgsql_writer.h"

namespace outrider {
namespace {

class PsqlScript {
 public:
  /// With a `writer`, whatever depends on the server's answers goes there.
  PsqlScript(std::string_view script, PsqlVariables variables, const RunStatement& run,
             PlpgsqlWriter* writer = nullptr)
      : rest_(script), variables_(std::move(variables)), run_(run), writer_(writer) {}

  Result<> run() {
    while (!rest_.empty()) {
      OUTRIDER_TRY(step());
    }
    if (!branches_.empty()) return unsupported("\\if without \\endif");
    OUTRIDER_TRY(send());
    return {};
  }

 private:
  enum class Branch : std::uint8_t { taken, skipped, deferred };

  static tl::unexpected<Error> unsupported(const std::string& what) {
    return fail(ErrorKind::fatal, "cannot run the SQL script: " + what,
                "leave out --apply and run the output with psql");
  }

  bool active() const { return std::ranges::count(branches_, Branch::skipped) == 0; }

  /// Whether the variable gets its value only when the written block runs.
  bool is_deferred(std::string_view name) const {
    return writer_ != nullptr && !variables_.contains(name);
  }

  std::string_view take(std::size_t count) {
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  /// Returns the offset just past the psql variable name or dollar-quote tag that starts at offset
  /// `from` of the unparsed text, or `from` if none starts there.
  std::size_t name_end(std::size_t from) const {
    while (from < rest_.size() && (is_alnum(rest_[from]) || rest_[from] == '_')) ++from;
    return from;
  }

  /// Returns the quote or dollar quote at the start of the unparsed text, if any.
  std::string_view opening_quote() const {
    if (rest_.front() == '\'' || rest_.front() == '"') return rest_.substr(0, 1);
    const std::size_t end = name_end(1);
    const bool dollars = rest_.front() == '$' && rest_.substr(end).starts_with('$');
    return dollars ? rest_.substr(0, end + 1) : std::string_view();
  }

  Result<> step() {
    std::string text;
    if (rest_.starts_with("--")) {
      take(rest_.find('\n'));
    } else if (rest_.front() == '\\') {
      return meta_command();
    } else if (rest_.front() == ';') {
      take(1);
      if (active()) {
        OUTRIDER_TRY(send());
      }
    } else if (const std::string_view quote = opening_quote(); !quote.empty()) {
      const std::size_t end = rest_.find(quote, quote.size());
      if (end == std::string_view::npos) return unsupported("a quote is not closed");
      text = take(end + quote.size());
    } else if (rest_.starts_with("::")) {
      text = take(2);
    } else if (rest_.front() == ':' && active()) {
      OUTRIDER_TRY(text, variable());
    } else {
      text = take(1);
    }
    if (active()) statement_ += text;
    return {};
  }

  Result<std::string> variable() {
    const bool literal = rest_.starts_with(":'");
    const bool identifier = rest_.starts_with(":\"");
    const std::size_t quote = literal || identifier ? 1 : 0;
    take(1 + quote);
    const std::string_view name = take(name_end(0));
    take(quote);
    if (is_deferred(name)) {
      if (literal) return PlpgsqlWriter::placeholder(name, "quote_literal");
      return PlpgsqlWriter::placeholder(name, identifier ? "quote_ident" : "");
    }
    OUTRIDER_TRY(const std::string value, value_of(name));
    if (literal) return quote_literal(value);
    return identifier ? quote_always(value) : value;
  }

  Result<std::string> value_of(std::string_view name) const {
    const auto found = variables_.find(name);
    if (found == variables_.end()) {
      return unsupported("variable \"" + std::string(name) + "\" is not set");
    }
    return found->second;
  }

  Result<bool> condition(std::string_view word) const {
    if (word.starts_with(":{?") && word.ends_with('}')) {
      return variables_.contains(word.substr(3, word.size() - 4));
    }
    if (!word.starts_with(':')) return unsupported("\\if needs a variable");
    OUTRIDER_TRY(const std::string value, value_of(word.substr(1)));
    if (value == "t" || value == "on") return true;
    if (value == "f" || value == "off") return false;
    return unsupported("\\if needs a boolean");
  }

  Result<> begin_branch(std::string_view word) {
    if (active() && word.starts_with(':') && !word.starts_with(":{") &&
        is_deferred(word.substr(1))) {
      if (!take_statement().empty()) return unsupported("\\if divides a statement");
      writer_->begin_if(word.substr(1));
      branches_.push_back(Branch::deferred);
      return {};
    }
    OUTRIDER_TRY(const bool taken, active() ? condition(word) : Result<bool>(false));
    branches_.push_back(taken ? Branch::taken : Branch::skipped);
    return {};
  }

  void switch_branch(Branch& branch) {
    if (branch == Branch::deferred) {
      writer_->begin_else();
    } else {
      branch = branch == Branch::taken ? Branch::skipped : Branch::taken;
    }
  }

  Result<> meta_command() {
    std::vector<std::string_view> words = split_at(take(rest_.find_first_of("\\\n", 1)), ' ');
    std::erase(words, std::string_view());
    const std::string_view command = words.front();
    if (command == "\\if" && words.size() == 2) {
      OUTRIDER_TRY(begin_branch(words[1]));
    } else if (command == "\\else" && !branches_.empty()) {
      switch_branch(branches_.back());
    } else if (command == "\\endif" && !branches_.empty()) {
      if (branches_.back() == Branch::deferred) writer_->end_if();
      branches_.pop_back();
    } else if (!active()) {
      return {};
    } else if (command == "\\set" && (words.size() == 2 || words.size() == 3)) {
      variables_[std::string(words[1])] = words.size() == 3 ? words[2] : std::string_view();
    } else if (command == "\\gset" && words.size() == 1) {
      if (writer_ == nullptr) return set_from_row();
      writer_->set_from_row(take_statement());
    } else if (command == "\\gexec" && words.size() == 1) {
      if (writer_ == nullptr) return run_each_value();
      writer_->run_each_value(take_statement());
    } else {
      return unsupported(std::string(command) + " is not supported here");
    }
    return {};
  }

  std::string take_statement() {
    return std::string(trim(std::exchange(statement_, {}), " \t\r\n"));
  }

  Result<QueryResult> send() {
    const std::string sql = take_statement();
    return sql.empty() ? Result<QueryResult>(QueryResult()) : run_(sql);
  }

  Result<> set_from_row() {
    OUTRIDER_TRY(const QueryResult result, send());
    if (result.rows.size() != 1) return unsupported("\\gset needs one row");
    for (std::size_t i = 0; i < result.columns.size(); ++i) {
      variables_.erase(result.columns[i]);
      if (const auto& value = result.rows.front()[i]) variables_[result.columns[i]] = *value;
    }
    return {};
  }

  Result<> run_each_value() {
    OUTRIDER_TRY(const QueryResult result, send());
    for (const auto& row : result.rows) {
      for (const auto& sql : row) {
        if (!sql) continue;
        OUTRIDER_TRY(run_(*sql));
      }
    }
    return {};
  }

  std::string_view rest_;
  PsqlVariables variables_;
  const RunStatement& run_;
  PlpgsqlWriter* writer_;
  std::string statement_;
  std::vector<Branch> branches_;  ///< The present branch of each open \if.
};

}  // namespace

Result<> run_psql_script(std::string_view script, PsqlVariables variables,
                         const RunStatement& run) {
  return PsqlScript(script, std::move(variables), run).run();
}

Result<std::string> psql_as_plpgsql(std::string_view script, PsqlVariables variables) {
  PlpgsqlWriter writer;
  const RunStatement write = [&writer](const std::string& sql) -> Result<QueryResult> {
    writer.run(sql);
    return QueryResult();
  };
  OUTRIDER_TRY(PsqlScript(script, std::move(variables), write, &writer).run());
  return writer.block();
}

std::string psql_set_lines(const PsqlVariables& variables) {
  std::string lines;
  for (const auto& [name, value] : variables) {
    const std::string escaped =
        replace_all(replace_all(replace_all(value, "\\", "\\\\"), "\n", "\\n"), "\r", "\\r");
    lines += "\\set " + name + " " + quote_doubling(escaped, '\'') + "\n";
  }
  return lines;
}

}  // namespace outrider
