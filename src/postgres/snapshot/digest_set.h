// DigestSet is a set of strings that stores only their 128-bit digests, in bounded memory.
//
// The first digests go into a hash table in memory. Later ones go into hash tables in an unnamed
// temporary file, each four times as large as the last, so nothing is ever rehashed. Thread: loop;
// the file is read and written a few bytes at a time. File errors are `transient`. Limits:
// `memory_slots` × 16 bytes of memory; 32 to 130 bytes of file for each further string.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/unique_fd.h"

namespace outrider {

class DigestSet {
 public:
  /// The in-memory hash table is at most half full, so its 4 MiB hold 131,072 digests.
  static constexpr std::uint64_t kMemorySlots = std::uint64_t{256} * 1024;

  explicit DigestSet(std::string directory, std::uint64_t memory_slots = kMemorySlots)
      : directory_(std::move(directory)), memory_slots_(memory_slots) {}

  Result<> add(std::string_view text);
  Result<bool> contains(std::string_view text) const;

 private:
  using Digest = std::array<std::uint64_t, 2>;  ///< All zeros mark a free slot.
  /// One hash table. Slots are numbered consecutively across all tables, those in memory first.
  struct Table {
    std::uint64_t first = 0;
    std::uint64_t slots = 0;
    std::uint64_t used = 0;
  };
  struct Found {
    std::uint64_t slot = 0;
    bool present = false;  ///< True if `slot` holds the digest; false if `slot` is free.
  };

  static Digest digest_of(std::string_view text);
  Result<> add_table();
  Result<Found> find(const Table& table, const Digest& digest) const;
  Result<Digest> read(std::uint64_t slot) const;
  Result<> write(std::uint64_t slot, const Digest& digest);
  tl::unexpected<Error> file_error(const char* action) const;

  std::string directory_;
  std::uint64_t memory_slots_;
  std::vector<Table> tables_;
  std::vector<Digest> memory_;
  UniqueFd file_;
};

}  // namespace outrider
