// Crashes as test_crash_report.py asks: crash_driver FAULT THREAD.
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <string_view>
#include <thread>

#include <librdkafka/rdkafka.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/crash/crash_report.h"

namespace {

constexpr char kSecret[] = "hunter22hunter22";
std::string_view fault;
int* volatile no_data = nullptr;
void (*volatile no_function)() = nullptr;

void commit_fault() {
  if (fault == "null") *no_data = 1;
  if (fault == "call") no_function();
  if (fault == "overflow") commit_fault();
  if (fault == "abort") std::abort();
  if (fault == "exception") throw std::runtime_error(kSecret);
  // Which instructions cause these two depends on the processor.
  if (fault == "illegal") std::raise(SIGILL);
  if (fault == "arithmetic") std::raise(SIGFPE);
  if (fault == "bus") {
    *static_cast<char*>(mmap(nullptr, 1, PROT_WRITE, MAP_SHARED, memfd_create("empty", 0), 0)) = 1;
  }
  if (fault == "smash") {
    void* volatile frame = __builtin_frame_address(0);
    std::memcpy(frame, kSecret, sizeof kSecret);
    std::abort();
  }
}

void fault_in_librdkafka() {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  rd_kafka_conf_set(conf, "debug", "broker", nullptr, 0);
  static const auto main_thread = std::this_thread::get_id();
  rd_kafka_conf_set_log_cb(conf, [](const rd_kafka_t*, int, const char*, const char*) {
    if (std::this_thread::get_id() != main_thread) commit_fault();
  });
  rd_kafka_new(RD_KAFKA_PRODUCER, conf, nullptr, 0);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return EXIT_FAILURE;
  outrider::report_crashes("1.2.3");
  fault = argv[1];
  const std::string_view thread = argv[2];
  if (thread == "main") commit_fault();
  if (thread == "librdkafka") fault_in_librdkafka();
  if (thread == "several") {
    for (int count = 0; count < 8; ++count) std::thread(commit_fault).detach();
  }
  for (;;) pause();
}
