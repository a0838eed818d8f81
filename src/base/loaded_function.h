// Looks up a function that a loaded library may lack, or whose library may not be loaded.
//
// The caller states the function's type, which nothing can check. Thread: any.
#pragma once

#include <dlfcn.h>

namespace outrider {

/// Null if no loaded library has it.
template <typename Function>
Function* loaded_function(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_DEFAULT, name));
}

}  // namespace outrider
