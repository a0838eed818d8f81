# Injected into a release's own build (released.py): all modules share one precompiled header.
function(outrider_compile_quickly)
  include(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../../../cmake/common_headers.cmake)
  file(CONFIGURE OUTPUT prelude.cc CONTENT "")
  add_library(prelude OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/prelude.cc)
  set_target_properties(prelude PROPERTIES POSITION_INDEPENDENT_CODE ON)  # As the modules are.
  target_link_libraries(prelude PRIVATE tl::expected fmt::fmt)
  target_precompile_headers(prelude PRIVATE ${OUTRIDER_COMMON_HEADERS} <tl/expected.hpp>)
  get_property(modules GLOBAL PROPERTY OUTRIDER_MODULES)
  list(TRANSFORM modules REPLACE "^.*/" "")
  foreach(module ${modules})
    target_link_libraries(outrider_${module} PRIVATE fmt::fmt)
    target_precompile_headers(outrider_${module} REUSE_FROM prelude)
  endforeach()
endfunction()

cmake_language(DEFER CALL outrider_compile_quickly)
