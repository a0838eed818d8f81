#include "base/crash/loaded_code.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <string_view>

#include <link.h>

#include "base/hex.h"

namespace outrider::crash {
namespace {

std::string build_id_among(std::string_view notes, std::size_t alignment) {
  const auto aligned = [&](std::size_t size) { return (size + alignment - 1) & ~(alignment - 1); };
  ElfW(Nhdr) note;
  while (notes.size() >= sizeof note) {
    std::memcpy(&note, notes.data(), sizeof note);
    const std::size_t value = aligned(sizeof note + note.n_namesz);
    if (value > notes.size()) break;
    if (note.n_type == NT_GNU_BUILD_ID && notes.substr(sizeof note).starts_with(ELF_NOTE_GNU)) {
      return to_hex(notes.substr(value, note.n_descsz));
    }
    notes.remove_prefix(std::min(notes.size(), aligned(value + note.n_descsz)));
  }
  return {};
}

int add_file(dl_phdr_info* file, std::size_t /*size*/, void* result) {
  LoadedCode& code = *static_cast<LoadedCode*>(result);
  const bool is_program = code.segments.empty();  // The loader lists the program first.
  const std::string path = is_program ? "outrider" : file->dlpi_name;
  for (const auto& segment : std::span(file->dlpi_phdr, file->dlpi_phnum)) {
    const std::uintptr_t begin = file->dlpi_addr + segment.p_vaddr;
    if (segment.p_type == PT_LOAD && (segment.p_flags & PF_X) != 0) {
      code.segments.push_back(
          {path.substr(path.rfind('/') + 1), file->dlpi_addr, begin, begin + segment.p_memsz});
    } else if (segment.p_type == PT_NOTE && is_program && code.build_id.empty()) {
      code.build_id = build_id_among({reinterpret_cast<const char*>(begin), segment.p_memsz},
                                     segment.p_align == 8 ? 8 : 4);
    }
  }
  return 0;
}

}  // namespace

LoadedCode loaded_code() {
  LoadedCode code;
  dl_iterate_phdr(add_file, &code);
  return code;
}

}  // namespace outrider::crash
