# Injected into that release's own build (released.py): the level and the precompiled header that
# cmake/modules.cmake gives to cold code.
function(outrider_compile_quickly)
  file(CONFIGURE OUTPUT prelude.cc CONTENT "")
  add_library(prelude OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/prelude.cc)
  target_compile_options(prelude PRIVATE -Og)
  target_link_libraries(prelude PRIVATE tl::expected fmt::fmt)
  target_precompile_headers(
    prelude PRIVATE <algorithm> <array> <charconv> <chrono> <deque> <functional> <map> <memory>
    <optional> <set> <span> <string> <unordered_map> <variant> <vector> <fmt/format.h>
    <tl/expected.hpp>)
  get_property(modules GLOBAL PROPERTY OUTRIDER_MODULES)
  list(TRANSFORM modules REPLACE "^sinks/" "")
  list(REMOVE_ITEM modules app cli)  # CLI11 compiles faster at -O0.
  foreach(module ${modules})
    target_compile_options(outrider_${module} PRIVATE -Og)
    target_link_libraries(outrider_${module} PRIVATE fmt::fmt)
    target_precompile_headers(outrider_${module} REUSE_FROM prelude)
  endforeach()
endfunction()

cmake_language(DEFER CALL outrider_compile_quickly)
