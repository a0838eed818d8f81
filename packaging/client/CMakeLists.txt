# The C++ client alone; nothing of the relay is configured or built, unless OUTRIDER_EMBEDDED asks.
#
# Inside another project (add_subdirectory or FetchContent of the repository) it defines the
# targets. As a project of its own it installs the headers for find_package and pkg-config:
#   cmake -S packaging/client -B build/client && cmake --install build/client --prefix PREFIX
cmake_minimum_required(VERSION 3.16...3.25)
get_filename_component(OUTRIDER_ROOT "${CMAKE_CURRENT_LIST_DIR}/../.." ABSOLUTE)

if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(outrider_client LANGUAGES NONE)
  set(CMAKE_INSTALL_DATADIR share)
  include("${OUTRIDER_ROOT}/cmake/version.cmake")
  outrider_version("${OUTRIDER_ROOT}")
  include(install.cmake)
  return()
endif()

include(OutriderTargets.cmake)
_outrider_add_targets("${OUTRIDER_ROOT}/include" missing)
if(NOT TARGET Outrider::emit)
  message(FATAL_ERROR "${missing}")
elseif(missing)
  message(STATUS "${missing}")
endif()

option(OUTRIDER_EMBEDDED "Also define Outrider::embedded, the relay as a shared library" OFF)
if(OUTRIDER_EMBEDDED AND NOT TARGET Outrider::embedded)
  include(../embedded/external_build.cmake)
endif()
