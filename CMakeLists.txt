# Inside another project (add_subdirectory, FetchContent) there is only the C++ client, and on
# request the relay as a library.
if(NOT CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  add_subdirectory(packaging/client)
  return()
endif()

cmake_minimum_required(VERSION 3.25)
project(outrider LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(OUTRIDER_EMBEDDED "Build Outrider::embedded, the relay as a shared library" ON)
option(OUTRIDER_EMBEDDED_ONLY "Build that library without the program" OFF)
option(OUTRIDER_TESTS "Build the tests" OFF)
option(OUTRIDER_FUZZ "Build the fuzzers with libFuzzer (clang)" OFF)
option(OUTRIDER_SHIP "Harden and fully optimise, as for the packages" OFF)
option(OUTRIDER_WERROR "Warnings are errors" OFF)
option(OUTRIDER_SANITIZED_CORE "Also link the core's tests with a sanitized core" OFF)
option(OUTRIDER_MUTANTS_APART "Build the mutants only for the target simulators" OFF)
option(OUTRIDER_COVERAGE "Count the lines that are run (clang)" OFF)
set(OUTRIDER_SANITIZE "" CACHE STRING "Sanitizers, e.g. address,undefined")

find_program(OUTRIDER_CCACHE ccache)
if(OUTRIDER_CCACHE)
  # Relative paths, so that checkouts in different folders share the cache. Without this sloppiness
  # ccache stores nothing that uses a precompiled header. Its depend mode spares a miss one run of
  # the preprocessor.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_DEPEND=1
                                  CCACHE_SLOPPINESS=pch_defines,time_macros ${OUTRIDER_CCACHE})
else()
  # A ccache that is installed later would change every command, and so compile everything again.
  set(OUTRIDER_CCACHE OFF CACHE FILEPATH "The compiler cache" FORCE)
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wnon-virtual-dtor
                    -Wold-style-cast)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC 12 warns of overlaps in std::string's operator+ that are not there (GCC bug 105651).
  add_compile_options(-Wno-restrict)
  # GCC's garbage collection slows the large units, so it starts only at a heap of 1 GiB.
  add_compile_options(--param=ggc-min-heapsize=1048576)
endif()
if(OUTRIDER_WERROR)
  add_compile_options(-Werror)
endif()
if(OUTRIDER_EMBEDDED_ONLY AND (OUTRIDER_TESTS OR NOT OUTRIDER_EMBEDDED))
  message(FATAL_ERROR "OUTRIDER_EMBEDDED_ONLY needs OUTRIDER_EMBEDDED=ON and OUTRIDER_TESTS=OFF")
endif()
if(OUTRIDER_EMBEDDED)
  # The program and the library share their objects. The library exports only its API, so the
  # compiler may treat all other functions as it does in a program.
  set(CMAKE_POSITION_INDEPENDENT_CODE ON)
  add_compile_options(-fno-semantic-interposition)
endif()
if(OUTRIDER_SHIP)
  include(cmake/shipping.cmake)
endif()
set(OUTRIDER_SANITIZER_FLAGS -fno-omit-frame-pointer -fno-sanitize-recover=all)
if(OUTRIDER_SANITIZE)
  add_compile_options(-fsanitize=${OUTRIDER_SANITIZE} ${OUTRIDER_SANITIZER_FLAGS})
  add_link_options(-fsanitize=${OUTRIDER_SANITIZE})
endif()

if(OUTRIDER_COVERAGE)
  # With %c the counters are a mapped file, which survives SIGKILL. With %m all processes of one
  # program share that file.
  set(profile -fprofile-instr-generate=${PROJECT_BINARY_DIR}/profiles/%c%m.profraw)
  add_compile_options(${profile} -fcoverage-mapping -fprofile-update=atomic
                      "SHELL:-mllvm -runtime-counter-relocation")
  add_link_options(${profile})
endif()

find_package(PkgConfig REQUIRED)
find_package(tl-expected REQUIRED)
find_package(fmt REQUIRED)
if(NOT OUTRIDER_EMBEDDED_ONLY)
  find_package(CLI11 REQUIRED)
endif()

# Checking the format strings costs compile time, so only the builds of CI do it.
if(NOT OUTRIDER_WERROR AND fmt_VERSION VERSION_LESS 10)
  add_compile_definitions(FMT_CONSTEVAL=)
endif()

file(GLOB sinks CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/src src/sinks/*/CMakeLists.txt)
list(TRANSFORM sinks REPLACE "/CMakeLists.txt$" "")

set(modules base base/loop base/net base/aws base/crash
            config
            core/decode core/route core/checkpoint core/relay
            formats/debezium formats/registry
            postgres
            ${sinks}
            service/observe service/control service/spans
            service/pipeline service/metrics service/admin
            service/daemon
            commands)
if(OUTRIDER_EMBEDDED_ONLY)
  list(REMOVE_ITEM modules base/crash sinks/nats sinks/rabbitmq commands)
endif()

include(cmake/modules.cmake)
foreach(folder ${modules})
  add_subdirectory(src/${folder})
endforeach()

if(OUTRIDER_EMBEDDED)
  add_subdirectory(src/service/embedded)
  set(OUTRIDER_LIBRARY $<TARGET_FILE:outrider_embedded>)
  unset(CMAKE_POSITION_INDEPENDENT_CODE)  # The tests' programs share precompiled headers.
endif()

set(OUTRIDER_ROOT ${PROJECT_SOURCE_DIR})
include(cmake/version.cmake)
outrider_version(${OUTRIDER_ROOT})
if(OUTRIDER_EMBEDDED_ONLY)
  include(GNUInstallDirs)
  include(packaging/client/install.cmake)
  include(packaging/embedded/install.cmake)
  return()
endif()
include(cmake/packaging.cmake)

if(OUTRIDER_TESTS)
  enable_testing()
  add_subdirectory(tests)
else()
  add_subdirectory(tests/bench EXCLUDE_FROM_ALL)
endif()
