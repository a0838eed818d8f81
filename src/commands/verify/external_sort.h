// ExternalSort: sorts any number of byte strings in a fixed amount of memory.
//
// A full buffer is written as a sorted run to one temporary file, which is unlinked at once and so
// never outlives the process. Input that fits the buffer touches no disk. Failure to create, write
// or read the file is a `configuration` error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/unique_fd.h"

namespace outrider::verify {

class ExternalSort {
 public:
  static constexpr std::size_t kBufferBytes = 8 * 1024 * 1024;
  /// The read size per sorted run. A merge's fan-in is the buffer size divided by this.
  static constexpr std::size_t kBlockBytes = 16 * 1024;

  using Visitor = std::function<Result<>(std::string_view)>;
  /// A callback run during intermediate merge passes; it interrupts the sort by returning an error.
  using Heartbeat = std::function<Result<>()>;

  ExternalSort(std::string directory, Heartbeat heartbeat, std::size_t buffer_bytes = kBufferBytes);
  ExternalSort(const ExternalSort&) = delete;
  ExternalSort& operator=(const ExternalSort&) = delete;

  Result<> add(std::string_view entry);
  /// Visits all entries in byte order. They stay, so more may be added and all visited again.
  Result<> drain(const Visitor& visit);

  std::uint64_t size() const { return size_; }
  std::uint64_t spilled_bytes() const { return file_bytes_; }

 private:
  struct Run {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };
  class RunReader;

  Result<> drain_buffer(const Visitor& visit);
  Result<> write_run(const std::function<Result<>(const Visitor&)>& source);
  Result<> spill();
  Result<> append_to_file(std::string_view bytes);
  Result<> merge(std::span<const Run> runs, const Visitor& visit) const;
  tl::unexpected<Error> file_error(const char* verb) const;

  const std::string directory_;
  const Heartbeat heartbeat_;
  const std::size_t buffer_bytes_;
  std::string buffer_;
  /// These views point into buffer_, which is never reallocated while they exist.
  std::vector<std::string_view> entries_;
  std::vector<Run> runs_;
  UniqueFd file_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t size_ = 0;
};

}  // namespace outrider::verify
