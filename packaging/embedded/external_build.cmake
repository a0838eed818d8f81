# Outrider::embedded inside another project (add_subdirectory, FetchContent).
#
# The library has a build of its own. In the project's build it would meet that project's targets for
# spdlog and fmt, its flags and its build type. It takes over only the tools and where to search.
include(ExternalProject)
include("${OUTRIDER_ROOT}/cmake/version.cmake")
outrider_version("${OUTRIDER_ROOT}")
set(OUTRIDER_EMBEDDED_CMAKE_ARGS "" CACHE STRING "More arguments for the CMake of Outrider::embedded")

set(inherited "")
foreach(variable CMAKE_C_COMPILER CMAKE_CXX_COMPILER CMAKE_MAKE_PROGRAM CMAKE_TOOLCHAIN_FILE
                 CMAKE_SYSROOT CMAKE_PREFIX_PATH CMAKE_FIND_ROOT_PATH VCPKG_INSTALLED_DIR
                 VCPKG_TARGET_TRIPLET)
  if(${variable})
    list(APPEND inherited "-D${variable}:STRING=${${variable}}")
  endif()
endforeach()

# The library has one configuration, whatever the project has.
string(REPLACE " Multi-Config" "" generator "${CMAKE_GENERATOR}")
set(folder "${CMAKE_CURRENT_BINARY_DIR}/embedded")
set(library "${folder}/lib/liboutrider-embedded.so.${OUTRIDER_SOVERSION}")
ExternalProject_Add(outrider_embedded_build
  SOURCE_DIR "${OUTRIDER_ROOT}"
  BINARY_DIR "${folder}"
  CMAKE_GENERATOR "${generator}"
  CMAKE_CACHE_ARGS ${inherited}
  CMAKE_ARGS -DOUTRIDER_EMBEDDED_ONLY=ON -DCMAKE_BUILD_TYPE=Release ${OUTRIDER_EMBEDDED_CMAKE_ARGS}
  BUILD_ALWAYS ON  # Only that build knows whether the sources have changed.
  BUILD_BYPRODUCTS "${library}"
  INSTALL_COMMAND ""
  STEP_TARGETS configure
  USES_TERMINAL_BUILD ON
  EXCLUDE_FROM_ALL ON)

_outrider_add_embedded("${OUTRIDER_ROOT}/include" "${library}")
add_dependencies(Outrider::embedded outrider_embedded_build)
