// Advice is a hint that knows the SQL in it, so that doctor can print that by itself. Pure.
#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace outrider {

class Advice {
 public:
  static Advice sql(const std::string& statement) { return {statement, statement}; }
  static Advice run(const std::string& statement) { return {"run " + statement, statement}; }
  static Advice words(std::string text) { return {std::move(text), ""}; }

  friend Advice operator+(const std::string& before, const Advice& advice) {
    return {before + advice.text_, advice.sql_};
  }
  Advice operator+(const std::string& after) const { return {text_ + after, sql_}; }

  const std::string& text() const { return text_; }

  Error error(ErrorKind kind, std::string message, std::string code = {}) const {
    Error made{kind, std::move(message), text_, std::move(code)};
    made.fix = sql_;
    return made;
  }

 private:
  Advice(std::string text, std::string sql) : text_(std::move(text)), sql_(std::move(sql)) {}

  std::string text_;
  std::string sql_;
};

inline tl::unexpected<Error> fail(ErrorKind kind, std::string message, const Advice& advice,
                                  std::string code = {}) {
  return fail(advice.error(kind, std::move(message), std::move(code)));
}

}  // namespace outrider
