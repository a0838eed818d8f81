// The signals of a crash, and what a thread needs so that their handler runs in it.
//
// A fault kills the process without any handler if its thread blocks the signal, as librdkafka's
// threads do, or has no stack left. Most libraries have no hook for a new thread, so this module
// wraps pthread_create and thrd_create for the whole process.
#pragma once

#include <array>
#include <csignal>

namespace outrider::crash {

struct FatalSignal {
  int number;
  const char* name;
};

inline constexpr std::array<FatalSignal, 6> kFatalSignals{{{SIGSEGV, "SIGSEGV"},
                                                           {SIGBUS, "SIGBUS"},
                                                           {SIGILL, "SIGILL"},
                                                           {SIGFPE, "SIGFPE"},
                                                           {SIGABRT, "SIGABRT"},
                                                           {SIGTRAP, "SIGTRAP"}}};

void unblock_signal(int number);

/// Unblocks the fatal signals in the main thread, and gives it a stack for their handler.
void prepare_main_thread();

}  // namespace outrider::crash
