#include "postgres/snapshot/digest_set.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <functional>
#include <system_error>

namespace outrider {

// The digest combines two independent 64-bit hashes: std::hash and FNV-1a.
DigestSet::Digest DigestSet::digest_of(std::string_view text) {
  std::uint64_t fnv = 0xcbf29ce484222325;
  for (const char byte : text) fnv = (fnv ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  return {std::hash<std::string_view>{}(text), fnv | 1U};
}

// add() checks only the newest hash table for the digest. If an older table already has it, the
// second copy merely wastes a slot.
Result<> DigestSet::add(std::string_view text) {
  if (tables_.empty() || 2 * tables_.back().used >= tables_.back().slots) {
    OUTRIDER_TRY(add_table());
  }
  const Digest digest = digest_of(text);
  OUTRIDER_TRY(const Found found, find(tables_.back(), digest));
  if (found.present) return {};
  OUTRIDER_TRY(write(found.slot, digest));
  ++tables_.back().used;
  return {};
}

Result<bool> DigestSet::contains(std::string_view text) const {
  const Digest digest = digest_of(text);
  for (const Table& table : tables_) {
    OUTRIDER_TRY(const Found found, find(table, digest));
    if (found.present) return true;
  }
  return false;
}

Result<> DigestSet::add_table() {
  if (tables_.empty()) {
    memory_.resize(memory_slots_);
    tables_.push_back({0, memory_slots_, 0});
    return {};
  }
  if (file_.get() < 0) {
    std::string path = directory_ + "/outrider-snapshot-" + std::string(6, 'X');
    file_ = UniqueFd(mkostemp(path.data(), O_CLOEXEC));
    if (file_.get() < 0 || unlink(path.c_str()) != 0) return file_error("create");
  }
  const Table last = tables_.back();
  tables_.push_back({last.first + last.slots, 4 * last.slots, 0});
  return {};
}

Result<DigestSet::Found> DigestSet::find(const Table& table, const Digest& digest) const {
  for (std::uint64_t probe = digest[0] % table.slots;; ++probe) {
    const std::uint64_t slot = table.first + probe % table.slots;
    OUTRIDER_TRY(const Digest there, read(slot));
    if (there == digest || there == Digest{}) return Found{slot, there == digest};
  }
}

// A hash slot in the file that was never written reads as zeros or end of file; both mean free.
Result<DigestSet::Digest> DigestSet::read(std::uint64_t slot) const {
  if (slot < memory_slots_) return memory_[slot];
  Digest digest{};
  const auto offset = static_cast<off_t>((slot - memory_slots_) * sizeof(digest));
  if (pread(file_.get(), digest.data(), sizeof(digest), offset) < 0) return file_error("read");
  return digest;
}

Result<> DigestSet::write(std::uint64_t slot, const Digest& digest) {
  if (slot < memory_slots_) {
    memory_[slot] = digest;
    return {};
  }
  const auto offset = static_cast<off_t>((slot - memory_slots_) * sizeof(digest));
  errno = ENOSPC;  // Report a short write, which sets no errno, as a full disk.
  if (pwrite(file_.get(), digest.data(), sizeof(digest), offset) != sizeof(digest)) {
    return file_error("write");
  }
  return {};
}

tl::unexpected<Error> DigestSet::file_error(const char* action) const {
  const std::string why = std::generic_category().message(errno);
  return fail(
      ErrorKind::transient,
      fmt::format("cannot {} a temporary file in \"{}\", which the snapshot needs to go on: "
                  "{}; events wait in PostgreSQL, and nothing is lost",
                  action, directory_, why),
      "make room there, or start the relay with TMPDIR set to a directory that it can write");
}

}  // namespace outrider
