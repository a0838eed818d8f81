#include "postgres/client/libpq_heap.h"

#include <mimalloc.h>

#include <atomic>
#include <cstddef>

#include "base/large_buffers.h"

// These symbols are null in programs that are not linked with mimalloc.
#pragma weak mi_collect
#pragma weak mi_option_get
#pragma weak mi_option_set
#pragma weak mi_heap_new
#pragma weak mi_heap_collect
#pragma weak mi_heap_delete
#pragma weak mi_heap_visit_blocks
#ifdef OUTRIDER_MIMALLOC_THEAP
#pragma weak mi_heap_theap
#pragma weak mi_theap_set_default
#else
#pragma weak mi_heap_set_default
#endif

namespace outrider {
namespace {

std::atomic<bool> is_allocator_foreign = false;

bool may_use_mimalloc() { return &mi_collect != nullptr && !is_allocator_foreign; }

// In mimalloc 2, a forced collection of the main thread's own heap adopts the segments of all ended
// threads. One small block then keeps such a segment for good, and each restart of a sink adds one.
// A forced collection of another heap releases the same caches, and adopts nothing.
void collect_free_pages() {
#if MI_MALLOC_VERSION < 300
  mi_collect(false);
  if (mi_heap_t* const other = mi_heap_new()) {
    mi_heap_collect(other, true);
    mi_heap_delete(other);
  }
#else
  mi_collect(true);
#endif
}

}  // namespace

void leave_allocator_alone() { is_allocator_foreign = true; }

void free_promptly(const std::function<void()>& release) {
  if (!may_use_mimalloc()) return release();
#if MI_MALLOC_VERSION < 212
  constexpr mi_option_t kDelay = mi_option_decommit_delay;
#else
  constexpr mi_option_t kDelay = mi_option_purge_delay;
#endif
  // A collection alone leaves the free pages of a segment that is still in use.
  const long delay = mi_option_get(kDelay);
  mi_option_set(kDelay, 0);
  release();
  collect_free_pages();
  mi_option_set(kDelay, delay);
}

LibpqHeap::LibpqHeap() {
  if (may_use_mimalloc()) heap_ = mi_heap_new();
#ifdef OUTRIDER_MIMALLOC_THEAP
  if (heap_ != nullptr) thread_heap_ = mi_heap_theap(heap_);
#else
  thread_heap_ = heap_;
#endif
}

// mi_heap_delete() does not free live blocks, such as OpenSSL's; they move to the thread's heap.
// Unless the heap is collected first, mimalloc 2.0 never gives its pages back.
LibpqHeap::~LibpqHeap() {
  if (heap_ == nullptr) return;
  mi_heap_collect(heap_, true);
  mi_heap_delete(heap_);
}

void* LibpqHeap::make_default(void* thread_heap) {
  if (thread_heap == nullptr) return nullptr;
#ifdef OUTRIDER_MIMALLOC_THEAP
  return mi_theap_set_default(static_cast<mi_theap_t*>(thread_heap));
#else
  return mi_heap_set_default(static_cast<mi_heap_t*>(thread_heap));
#endif
}

std::vector<std::string_view> LibpqHeap::large_blocks() const {
  std::vector<std::string_view> blocks;
  const auto visit = [](const mi_heap_t*, const mi_heap_area_t*, void* block, std::size_t size,
                        void* found) {
    if (block != nullptr && size >= kLargeBytes) {
      static_cast<std::vector<std::string_view>*>(found)->emplace_back(static_cast<char*>(block),
                                                                       size);
    }
    return true;
  };
  if (heap_ != nullptr) mi_heap_visit_blocks(heap_, true, visit, &blocks);
  return blocks;
}

// Releases the pages of libpq's own copy of `message`, found by the XLogData header (LSN and send
// time). This is safe because libpq has parsed past the first exact match and never rereads it.
void LibpqHeap::discard_original(std::string_view message) {
  constexpr std::size_t kHeaderBytes = 25;
  for (const std::string_view block : large_blocks()) {
    const std::size_t at = block.find(message.substr(0, kHeaderBytes));
    if (at == std::string_view::npos) continue;
    const std::string_view found = block.substr(at, message.size());
    if (found.data() != message.data() && found == message) discard_if_large(found);
  }
}

void LibpqHeap::discard_idle_buffers() {
  for (const std::string_view block : large_blocks()) {
    discard_if_large(block.substr(kLargeBytes));
  }
}

}  // namespace outrider
