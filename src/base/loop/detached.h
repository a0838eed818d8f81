// Runs work on a detached thread, for library calls that may hang on a remote service.
//
// The work must own all that it touches. Where no thread can be started, it runs in the caller.
// Thread: any.
#pragma once

#include <chrono>
#include <functional>

namespace outrider {

/// Runs `work` on a detached thread, and waits at most `wait` for it to finish.
void run_detached(std::function<void()> work, std::chrono::milliseconds wait = {});

/// Returns whether detached work is still running. If so, the process must end by _Exit, because
/// exit handlers would tear down libraries that the work uses.
bool detached_work_running();

}  // namespace outrider
