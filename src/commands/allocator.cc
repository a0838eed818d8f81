// Makes mimalloc the allocator of the whole process, for mimalloc builds that do not override
// malloc themselves, such as conda-forge's. These are the functions that glibc lets a program
// replace.
#ifdef OUTRIDER_FORWARD_MALLOC

#include <cstddef>
#include <cstdlib>

#include <malloc.h>
#include <mimalloc.h>

namespace {

// Makes mimalloc release freed pages sooner. Version 3 keeps them for a second, so all the buffers
// that libpq outgrows while reading a huge row would add to peak memory use. The environment
// variable MIMALLOC_PURGE_DELAY overrides this default.
[[gnu::constructor]] void shorten_purge_delay() {
  constexpr long kPurgeDelayMs = 10;
  mi_option_set_default(mi_option_purge_delay, kPurgeDelayMs);
}

}  // namespace

extern "C" {

void* malloc(std::size_t size) noexcept { return mi_malloc(size); }
void* calloc(std::size_t count, std::size_t size) noexcept { return mi_calloc(count, size); }
void* realloc(void* block, std::size_t size) noexcept { return mi_realloc(block, size); }
void free(void* block) noexcept { mi_free(block); }

void* aligned_alloc(std::size_t alignment, std::size_t size) noexcept {
  return mi_aligned_alloc(alignment, size);
}
void* memalign(std::size_t alignment, std::size_t size) noexcept {
  return mi_memalign(alignment, size);
}
int posix_memalign(void** block, std::size_t alignment, std::size_t size) noexcept {
  return mi_posix_memalign(block, alignment, size);
}
void* valloc(std::size_t size) noexcept { return mi_valloc(size); }
void* pvalloc(std::size_t size) noexcept { return mi_pvalloc(size); }
std::size_t malloc_usable_size(void* block) noexcept { return mi_usable_size(block); }

}  // extern "C"

#endif
