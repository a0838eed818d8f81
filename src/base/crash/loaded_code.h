// Where the program and its libraries lie in memory, and the program's build id.
//
// A signal handler must not ask the loader, which takes locks, so this is read in advance. A plugin
// that is loaded later is therefore unknown.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace outrider::crash {

struct CodeSegment {
  std::string file;         ///< Without its folder. The program is always "outrider".
  std::uintptr_t bias = 0;  ///< What the loader has added to the file's addresses.
  std::uintptr_t begin = 0;
  std::uintptr_t end = 0;
};

struct LoadedCode {
  std::string build_id;  ///< In hexadecimal.
  std::vector<CodeSegment> segments;
};

LoadedCode loaded_code();

}  // namespace outrider::crash
