// LibpqHeap: gives back the pages of one connection's buffers, which libpq enlarges to the largest
// message and never shrinks.
//
// libpq does not tell where its buffers are. So the calls that enlarge them allocate from a heap of
// their own, whose large blocks can only be libpq's (docs/adr/0028). Without mimalloc, as under
// sanitizers, nothing is given back. Thread: the one that created it. No errors.
#pragma once

#include <string_view>
#include <vector>

struct mi_heap_s;

namespace outrider {

class LibpqHeap {
 public:
  LibpqHeap();
  ~LibpqHeap();
  LibpqHeap(const LibpqHeap&) = delete;
  LibpqHeap& operator=(const LibpqHeap&) = delete;

  /// `call` is one libpq call, and keeps no large allocation of ours.
  template <typename Call>
  int run(const Call& call) {
    void* const before = make_default(thread_heap_);
    const int result = call();
    make_default(before);
    return result;
  }

  /// `message` has just come from PQgetCopyData: discards its original in the input buffer.
  void discard_original(std::string_view message);

  /// For a connection without a statement or a result, right after PQconsumeInput, which moves
  /// what is unread to the front. That front is kept.
  void discard_idle_buffers();

 private:
  static void* make_default(void* thread_heap);
  std::vector<std::string_view> large_blocks() const;

  mi_heap_s* heap_ = nullptr;
  void* thread_heap_ = nullptr;  ///< Its type depends on mimalloc's version.
};

}  // namespace outrider
