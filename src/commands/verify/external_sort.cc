#include "commands/verify/external_sort.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <queue>
#include <utility>

namespace outrider::verify {

/// Reads one sorted run, a sequence of length-prefixed entries, from the temporary file.
class ExternalSort::RunReader {
 public:
  RunReader(const ExternalSort& sort, Run run) : sort_(sort), unread_(run) {}

  bool at_end() const { return used_ == block_.size() && unread_.begin == unread_.end; }
  std::string_view entry() const { return entry_; }

  Result<> next() {
    std::uint32_t length = 0;
    OUTRIDER_TRY(const std::string_view prefix, take(sizeof(length)));
    std::memcpy(&length, prefix.data(), sizeof(length));
    OUTRIDER_TRY(entry_, take(length));
    return {};
  }

 private:
  Result<std::string_view> take(std::size_t bytes) {
    while (block_.size() - used_ < bytes) {
      block_.erase(0, std::exchange(used_, 0));
      const std::size_t kept = block_.size();
      const std::size_t wanted =
          std::min<std::uint64_t>(std::max(bytes, kBlockBytes) - kept, unread_.end - unread_.begin);
      block_.resize(kept + wanted);
      errno = EIO;  // pread() sets no errno if the file ends early.
      const ssize_t got =
          pread(sort_.file_.get(), block_.data() + kept, wanted, static_cast<off_t>(unread_.begin));
      if (got <= 0) return sort_.file_error("read");
      block_.resize(kept + static_cast<std::size_t>(got));
      unread_.begin += static_cast<std::uint64_t>(got);
    }
    return std::string_view(block_).substr(std::exchange(used_, used_ + bytes), bytes);
  }

  const ExternalSort& sort_;
  Run unread_;
  std::string block_;
  std::size_t used_ = 0;
  std::string_view entry_;
};

ExternalSort::ExternalSort(std::string directory, Heartbeat heartbeat, std::size_t buffer_bytes)
    : directory_(std::move(directory)),
      heartbeat_(std::move(heartbeat)),
      buffer_bytes_(buffer_bytes) {}

Result<> ExternalSort::add(std::string_view entry) {
  const std::size_t used = buffer_.size() + entries_.size() * sizeof(std::string_view);
  if (used + entry.size() > buffer_bytes_) OUTRIDER_TRY(spill());
  if (entries_.empty()) buffer_.reserve(std::max(buffer_bytes_, entry.size()));
  buffer_.append(entry);
  entries_.push_back(std::string_view(buffer_).substr(buffer_.size() - entry.size()));
  ++size_;
  return {};
}

Result<> ExternalSort::drain(const Visitor& visit) {
  if (runs_.empty()) return drain_buffer(visit);
  OUTRIDER_TRY(spill());
  buffer_.shrink_to_fit();
  entries_.shrink_to_fit();
  const std::size_t fan_in = std::max<std::size_t>(2, buffer_bytes_ / kBlockBytes);
  while (runs_.size() > fan_in) {
    const std::size_t count = std::min(fan_in, runs_.size() - fan_in + 1);
    OUTRIDER_TRY(write_run(
        [&](const Visitor& write) { return merge(std::span(runs_).first(count), write); }));
    runs_.erase(runs_.begin(), runs_.begin() + static_cast<std::ptrdiff_t>(count));
  }
  return merge(runs_, visit);
}

Result<> ExternalSort::drain_buffer(const Visitor& visit) {
  std::sort(entries_.begin(), entries_.end());
  for (const std::string_view entry : entries_) OUTRIDER_TRY(visit(entry));
  return {};
}

Result<> ExternalSort::spill() {
  if (entries_.empty()) return {};
  OUTRIDER_TRY(write_run([this](const Visitor& write) { return drain_buffer(write); }));
  entries_.clear();
  buffer_.clear();
  return {};
}

Result<> ExternalSort::write_run(const std::function<Result<>(const Visitor&)>& source) {
  const std::uint64_t begin = file_bytes_;
  std::string block;
  const Visitor write = [&](std::string_view entry) -> Result<> {
    const auto length = static_cast<std::uint32_t>(entry.size());
    block.append(reinterpret_cast<const char*>(&length), sizeof(length)).append(entry);
    if (block.size() < kBlockBytes) return {};
    OUTRIDER_TRY(append_to_file(block));
    block.clear();
    return heartbeat_();
  };
  OUTRIDER_TRY(source(write));
  OUTRIDER_TRY(append_to_file(block));
  runs_.push_back({begin, file_bytes_});
  return {};
}

Result<> ExternalSort::append_to_file(std::string_view bytes) {
  if (file_.get() < 0) {
    std::string path = directory_ + "/outrider-verify-" + std::string(6, 'X');
    file_ = UniqueFd(mkostemp(path.data(), O_CLOEXEC));
    if (file_.get() < 0 || unlink(path.c_str()) != 0) return file_error("create");
  }
  while (!bytes.empty()) {
    const ssize_t written = write(file_.get(), bytes.data(), bytes.size());
    if (written < 0) return file_error("write");
    bytes.remove_prefix(static_cast<std::size_t>(written));
    file_bytes_ += static_cast<std::uint64_t>(written);
  }
  return {};
}

Result<> ExternalSort::merge(std::span<const Run> runs, const Visitor& visit) const {
  const auto later = [](const RunReader* a, const RunReader* b) { return a->entry() > b->entry(); };
  std::priority_queue<RunReader*, std::vector<RunReader*>, decltype(later)> heads(later);
  std::deque<RunReader> readers;
  for (const Run& run : runs) {
    OUTRIDER_TRY(readers.emplace_back(*this, run).next());
    heads.push(&readers.back());
  }
  while (!heads.empty()) {
    RunReader* first = heads.top();
    heads.pop();
    OUTRIDER_TRY(visit(first->entry()));
    if (first->at_end()) continue;
    OUTRIDER_TRY(first->next());
    heads.push(first);
  }
  return {};
}

tl::unexpected<Error> ExternalSort::file_error(const char* verb) const {
  const std::string cause = std::strerror(errno);
  return fail(
      ErrorKind::configuration,
      std::string("cannot ") + verb + " a temporary file in \"" + directory_ + "\": " + cause,
      "name a writable directory with enough free space in --spill-dir");
}

}  // namespace outrider::verify
