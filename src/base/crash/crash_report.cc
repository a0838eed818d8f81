// All but report_crashes() runs in a damaged process, so it neither allocates nor uses stdio.
#include "base/crash/crash_report.h"

#include <array>
#include <atomic>
#include <charconv>
#include <cstdlib>
#include <exception>
#include <initializer_list>
#include <string_view>
#include <typeinfo>

#include <cxxabi.h>
#include <sys/prctl.h>
#include <ucontext.h>
#include <unistd.h>
#include <unwind.h>

#include "base/crash/fatal_signals.h"
#include "base/crash/loaded_code.h"

namespace outrider::crash {
namespace {

constexpr unsigned kMaxFrames = 64;
constexpr unsigned kReportTimeoutS = 5;
#ifdef OUTRIDER_SANITIZED
constexpr bool kSanitized = true;
#else
constexpr bool kSanitized = false;
#endif

const char* program_version = nullptr;
const LoadedCode* program_code = nullptr;  // Never freed, since the exit may crash too.
std::atomic<int> first_signal{0};
thread_local volatile bool reporting = false;
thread_local const char* volatile exception_type = nullptr;

/// Uses one write, so that another thread's output cannot split the line.
void print_line(std::initializer_list<std::string_view> parts) {
  std::array<char, 512> line{};
  std::size_t size = 0;
  for (const std::string_view part : parts) size += part.copy(&line[size], line.size() - 1 - size);
  line[size++] = '\n';
  [[maybe_unused]] const auto written = write(STDERR_FILENO, line.data(), size);
}

void print_frame(std::uintptr_t address) {
  for (const CodeSegment& segment : program_code->segments) {
    if (address < segment.begin || address >= segment.end) continue;
    std::array<char, 2 * sizeof address + 1> offset{};
    std::to_chars(&offset.front(), &offset.back(), address - segment.bias, 16);
    print_line({"  at ", segment.file, "+0x", offset.data()});
    return;
  }
  // On an overwritten stack this address may be bytes of a payload, so it is not printed.
  print_line({"  at an unknown address"});
}

_Unwind_Reason_Code visit_frame(_Unwind_Context* frame, void* count) {
  unsigned& printed = *static_cast<unsigned*>(count);
  int interrupted = 0;
  const std::uintptr_t address = _Unwind_GetIPInfo(frame, &interrupted);
  // The frames before the interrupted one are the handler's own.
  if (address == 0 || (printed == 0 && interrupted == 0)) return _URC_NO_REASON;
  // A return address may already belong to the next line or function.
  print_frame(interrupted != 0 ? address : address - 1);
  return ++printed < kMaxFrames ? _URC_NO_REASON : _URC_END_OF_STACK;
}

void print_backtrace() {
  unsigned printed = 0;
  _Unwind_Backtrace(visit_frame, &printed);
}

/// After a call through a bad pointer there is no code to unwind from, so this returns to the call.
void undo_bad_call([[maybe_unused]] const siginfo_t& info, [[maybe_unused]] ucontext_t& context) {
#ifdef __x86_64__
  greg_t* registers = context.uc_mcontext.gregs;
  if (info.si_signo != SIGSEGV || registers[REG_RIP] != reinterpret_cast<greg_t>(info.si_addr)) {
    return;
  }
  print_frame(static_cast<std::uintptr_t>(registers[REG_RIP]));
  registers[REG_RIP] = *reinterpret_cast<const greg_t*>(registers[REG_RSP]) - 1;
  registers[REG_RSP] += greg_t{sizeof(greg_t)};
#endif
}

void print_heading(const siginfo_t& info) {
  std::array<char, 16> thread{};
  prctl(PR_GET_NAME, thread.data(), 0UL, 0UL, 0UL);
  const bool sent = info.si_code <= 0 && info.si_pid != getpid();
  for (const FatalSignal& each : kFatalSignals) {
    if (each.number != info.si_signo) continue;
    print_line({"outrider: crashed with ", each.name, sent ? " from another process" : "",
                " in thread ", thread.data(),
                ". A restart continues from the confirmed position. Please report these lines; ",
                "see docs/manual/troubleshooting.md"});
  }
  print_line({"  version ", program_version});
  print_line({"  build id ", program_code->build_id});
  if (const char* type = exception_type) print_line({"  uncaught exception of type ", type});
}

[[noreturn]] void die_by_first_signal() {
  const int number = first_signal;
  std::signal(number, SIG_DFL);
  unblock_signal(number);
  std::raise(number);
  // The first process of a container is immune to its own signals.
  _exit(128 + number);
}

void on_fatal_signal(int number, siginfo_t* info, void* context) {
  if (reporting) die_by_first_signal();  // The unwinder has met a damaged stack.
  if (int none = 0; !first_signal.compare_exchange_strong(none, number)) {
    for (;;) pause();  // The thread that crashed first ends the process.
  }
  reporting = true;
  // Standard error may be a full or closed pipe, and some builds of the unwinder take the loader's
  // lock. Neither may keep the process alive, or change how it ends.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGALRM, [](int) { die_by_first_signal(); });
  unblock_signal(SIGALRM);
  alarm(kReportTimeoutS);

  print_heading(*info);
  undo_bad_call(*info, *static_cast<ucontext_t*>(context));
  print_backtrace();
  die_by_first_signal();
}

/// The default handler prints what(), which may quote a payload or a secret.
[[noreturn]] void on_terminate() {
  if (const std::type_info* type = abi::__cxa_current_exception_type()) {
    exception_type = type->name();
  }
  std::abort();
}

}  // namespace
}  // namespace outrider::crash

void outrider::report_crashes(const char* version) {
  using namespace crash;
  if (kSanitized) return;
  program_version = version;
  program_code = new LoadedCode(loaded_code());
  // The unwinder initialises itself at its first use, which is not safe in a handler.
  _Unwind_Backtrace([](_Unwind_Context*, void*) { return _URC_NO_REASON; }, nullptr);
  prepare_main_thread();
  std::set_terminate(on_terminate);
  struct sigaction action {};
  action.sa_sigaction = on_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  for (const FatalSignal& each : kFatalSignals) sigaction(each.number, &action, nullptr);
}
