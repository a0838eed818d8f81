cmake_minimum_required(VERSION 3.25)
project(outrider LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(OUTRIDER_TESTS "Build the tests" OFF)
option(OUTRIDER_FUZZ "Build the fuzzers with libFuzzer (clang)" OFF)
option(OUTRIDER_WERROR "Warnings are errors" OFF)
set(OUTRIDER_SANITIZE "" CACHE STRING "Sanitizers, e.g. address,undefined")

find_program(OUTRIDER_CCACHE ccache)
if(OUTRIDER_CCACHE)
  # Relative paths, so that checkouts in different folders share the cache.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} ${OUTRIDER_CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wnon-virtual-dtor
                    -Wold-style-cast)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC 12 warns of overlaps in std::string's operator+ that are not there (GCC bug 105651).
  add_compile_options(-Wno-restrict)
endif()
if(OUTRIDER_WERROR)
  add_compile_options(-Werror)
endif()
if(OUTRIDER_SANITIZE)
  add_compile_options(-fsanitize=${OUTRIDER_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${OUTRIDER_SANITIZE})
endif()

find_package(PkgConfig REQUIRED)
find_package(tl-expected REQUIRED)
find_package(fmt REQUIRED)

# One static library a room (docs/ARCHITECTURE.md); tests/tidy checks the room table.
function(outrider_room name)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/${name}/*.cc)
  list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
  add_library(outrider_${name} STATIC ${sources})
  target_include_directories(outrider_${name} PUBLIC ${CMAKE_SOURCE_DIR}/include
                                                     ${CMAKE_SOURCE_DIR}/src)
  target_link_libraries(outrider_${name} PUBLIC ${ARGN})
  # A room is compiled in a few pieces, since most of the time goes into headers; so two of its files
  # cannot have helpers of the same name. Not in debug builds, which check each file's own
  # includes, not app, whose commands are each a world of their own, and not relay, of which the
  # simulator replaces single files.
  if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT name MATCHES "^(app|relay)$")
    set_target_properties(outrider_${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 16)
    target_compile_options(outrider_${name} PRIVATE
                           $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
endfunction()

foreach(room base decode route debezium relay loop config control observe kafka postgres demo verify
             app)
  if(EXISTS ${CMAKE_SOURCE_DIR}/src/${room}/CMakeLists.txt)
    add_subdirectory(src/${room})
  endif()
endforeach()

include(cmake/packaging.cmake)

if(OUTRIDER_TESTS)
  enable_testing()
  add_subdirectory(tests)
else()
  add_subdirectory(tests/bench EXCLUDE_FROM_ALL)
endif()
