// LibpqHeap releases the pages of one connection's buffers, which libpq grows to the largest
// message and never shrinks.
//
// libpq does not expose its buffers, so the calls that grow them allocate from a separate heap,
// whose large blocks can only be libpq's (docs/internals/design/program.md). Without mimalloc, as
// under sanitizers, nothing is released. Thread: the one that created it. No errors.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

struct mi_heap_s;

namespace outrider {

/// Turns all of this off for the process. A service that embeds the relay may have a mimalloc of
/// its own, whose options and version are not ours. Thread: any.
void leave_allocator_alone();

/// Returns the memory that `release` frees to the kernel. The allocator would do so only in the
/// course of later allocations, which come on top of it until then.
void free_promptly(const std::function<void()>& release);

class LibpqHeap {
 public:
  LibpqHeap();
  ~LibpqHeap();
  LibpqHeap(const LibpqHeap&) = delete;
  LibpqHeap& operator=(const LibpqHeap&) = delete;

  /// Runs one libpq call with its allocations on this heap. `call` must leave no other large block
  /// allocated, because that block would be mistaken for a libpq buffer and discarded.
  template <typename Call>
  int run(const Call& call) {
    void* const before = make_default(thread_heap_);
    const int result = call();
    make_default(before);
    return result;
  }

  /// Releases the pages of libpq's input buffer from which PQgetCopyData has just copied `message`.
  void discard_original(std::string_view message);

  /// Releases the memory pages of each large libpq buffer, except those at its start. Call it only
  /// with no statement or result pending, right after PQconsumeInput has moved unread bytes to the
  /// start.
  void discard_idle_buffers();

 private:
  static void* make_default(void* thread_heap);
  std::vector<std::string_view> large_blocks() const;

  mi_heap_s* heap_ = nullptr;
  /// The handle with which run() makes this heap the thread's default. It is a void* because its
  /// type differs between mimalloc versions.
  void* thread_heap_ = nullptr;
};

}  // namespace outrider
