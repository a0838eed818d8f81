#include "base/loop/shown_wait.h"

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <system_error>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::seconds kSilentStart{2};
constexpr std::chrono::milliseconds kRedrawInterval{250};

const std::chrono::steady_clock::time_point kProcessStart = std::chrono::steady_clock::now();
thread_local ShownWait* speaking_wait = nullptr;

}  // namespace

ShownWait::ShownWait(std::string what) : what_(std::move(what)) {
  if (speaking_wait != nullptr || isatty(STDERR_FILENO) != 1) return;
  std::fflush(stdout);
  // The new thread inherits this mask, and so leaves all signals to the command.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  try {
    drawer_ = std::thread([this] { draw_until_over(); });
    speaking_wait = this;
  } catch (const std::system_error&) {
    speaking_wait = nullptr;  // The command works without the line.
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

ShownWait::~ShownWait() {
  if (!drawer_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    is_over_ = true;
  }
  over_.notify_one();
  drawer_.join();
  speaking_wait = nullptr;
}

void ShownWait::change(std::string what) {
  const std::lock_guard lock(mutex_);
  what_ = std::move(what);
}

void ShownWait::print(const std::string& text) {
  std::unique_lock<std::mutex> lock;
  if (speaking_wait != nullptr) {
    lock = std::unique_lock(speaking_wait->mutex_);
    speaking_wait->line_.clear();
  }
  std::fputs(text.c_str(), stderr);
}

void ShownWait::draw_until_over() {
  std::unique_lock lock(mutex_);
  while (!is_over_) {
    const auto ran =
        std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() - kProcessStart);
    if (ran >= kSilentStart) line_.show(what_ + " (" + std::to_string(ran.count()) + " s)");
    over_.wait_for(lock, kRedrawInterval);
  }
}

}  // namespace outrider
