#include "base/crash/fatal_signals.h"

#include <cerrno>
#include <cstddef>
#include <new>

#include <dlfcn.h>
#include <pthread.h>
#include <sys/mman.h>
#include <threads.h>

namespace outrider::crash {
namespace {

constexpr std::size_t kSignalStackBytes = std::size_t{64} * 1024;

/// Returns the handler's stack, which takes no memory until it is used, or MAP_FAILED.
void* prepare_thread() {
  for (const FatalSignal& each : kFatalSignals) unblock_signal(each.number);
  stack_t stack{};
  stack.ss_size = kSignalStackBytes;
  stack.ss_sp = mmap(nullptr, stack.ss_size, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
  if (stack.ss_sp != MAP_FAILED) sigaltstack(&stack, nullptr);
  return stack.ss_sp;
}

class PreparedThread {
 public:
  PreparedThread() = default;
  PreparedThread(const PreparedThread&) = delete;
  PreparedThread& operator=(const PreparedThread&) = delete;
  ~PreparedThread() {
    stack_t none{};
    none.ss_flags = SS_DISABLE;
    if (stack_ != MAP_FAILED && sigaltstack(&none, nullptr) == 0) munmap(stack_, kSignalStackBytes);
  }

 private:
  void* stack_ = prepare_thread();
};

/// The function of a new thread, which owns this object once it has been created.
template <typename Return>
struct ThreadStart {
  Return (*function)(void*);
  void* argument;

  static Return run(void* self) {
    const PreparedThread prepared;
    const ThreadStart start = *static_cast<ThreadStart*>(self);
    delete static_cast<ThreadStart*>(self);
    return start.function(start.argument);
  }
};

}  // namespace

void unblock_signal(int number) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, number);
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

void prepare_main_thread() { prepare_thread(); }

}  // namespace outrider::crash

// A sanitizer wraps pthread_create itself.
#ifndef OUTRIDER_SANITIZED

extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                              void* (*function)(void*), void* argument) noexcept {
  using Start = outrider::crash::ThreadStart<void*>;
  static const auto create =
      reinterpret_cast<decltype(&pthread_create)>(dlsym(RTLD_NEXT, "pthread_create"));
  auto* start = new (std::nothrow) Start{function, argument};
  if (start == nullptr) return EAGAIN;
  const int result = create(thread, attributes, Start::run, start);
  if (result != 0) delete start;
  return result;
}

// glibc's thrd_create, which Debian's librdkafka uses, does not call the function above.
extern "C" int thrd_create(thrd_t* thread, thrd_start_t function, void* argument) {
  using Start = outrider::crash::ThreadStart<int>;
  static const auto create =
      reinterpret_cast<decltype(&thrd_create)>(dlsym(RTLD_NEXT, "thrd_create"));
  auto* start = new (std::nothrow) Start{function, argument};
  if (start == nullptr) return thrd_nomem;
  const int result = create(thread, Start::run, start);
  if (result != thrd_success) delete start;
  return result;
}

#endif
