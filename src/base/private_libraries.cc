#include "base/private_libraries.h"

#include <string_view>

#include <dlfcn.h>

namespace outrider {

std::string private_library_directory(const char* symbol) {
  const void* address = ::dlsym(RTLD_DEFAULT, symbol);
  Dl_info library{};
  if (address == nullptr || ::dladdr(address, &library) == 0) return "";
  const std::string_view path = library.dli_fname;
  std::string_view directory = path.substr(0, path.rfind('/'));
  // Strip the trailing "/." that appears when the library was found through the rpath "$ORIGIN/.".
  while (directory.ends_with("/.")) directory.remove_suffix(2);
  return directory.ends_with("/lib/outrider") ? std::string(directory) : "";
}

}  // namespace outrider
