// How every command tells the error that ends it.
//
// The message and its hint go to standard error. The exit code follows base/exit_code.h.
#pragma once

#include "base/result.h"

namespace outrider {

/// Prints the error, and returns its exit code.
int report_error(const Error& error);

/// Returns the exit code of a command that has ended so, after printing its error if it has one.
int reported(const Result<>& done);

}  // namespace outrider
