#include "commands/shared/terminal/report_error.h"

#include <cstdio>

#include "base/exit_code.h"

namespace outrider {

int report_error(const Error& error) {
  std::fprintf(stderr, "outrider: %s%s%s%s\n", error.message.c_str(),
               error.code.empty() ? "" : (" (" + error.code + ")").c_str(),
               error.hint.empty() ? "" : "\n  hint: ", error.hint.c_str());
  return exit_code_of(error);
}

int reported(const Result<>& done) { return done ? kExitOk : report_error(done.error()); }

}  // namespace outrider
