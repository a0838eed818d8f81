# How test programs are compiled: without optimisation, and each source once.
find_package(GTest REQUIRED)

# There are some sixty programs, and gold links them in a fraction of the time.
# Only the compiler's own: another's may not read its libraries.
get_filename_component(tools ${CMAKE_LINKER} DIRECTORY)
find_program(OUTRIDER_GOLD ld.gold PATHS ${tools} NO_DEFAULT_PATH)
if(OUTRIDER_GOLD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_link_options(-fuse-ld=gold)
endif()

# outrider_unoptimised(<target> [<target with a precompiled header>])
function(outrider_unoptimised target)
  outrider_optimise(${target} -O0)
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  # Some libraries bring this flag, and a precompiled header is valid only with the same flags.
  target_compile_options(${target} PRIVATE -pthread)
  if(ARGC GREATER 1 AND OUTRIDER_UNITY)
    target_precompile_headers(${target} REUSE_FROM ${ARGV1})
    target_compile_options(${target} PRIVATE $<TARGET_PROPERTY:${ARGV1},COMPILE_OPTIONS>)
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:${ARGV1},COMPILE_DEFINITIONS>)
  endif()
endfunction()

# outrider_precompile(<target> <header>...): a header for outrider_unoptimised.
function(outrider_precompile target)
  file(CONFIGURE OUTPUT ${target}.cc CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${target}.cc)
  outrider_unoptimised(${target})
  target_precompile_headers(${target} PRIVATE ${ARGN})
endfunction()

outrider_precompile(gtest_headers <gmock/gmock.h> <charconv> <chrono> <deque> <filesystem>
                    <fstream> <random> <span> <thread> <variant> <tl/expected.hpp>)
target_link_libraries(gtest_headers PRIVATE GTest::gmock tl::expected)

function(outrider_gtest target)
  target_link_libraries(${target} PUBLIC GTest::gmock GTest::gtest_main)
  outrider_unoptimised(${target} gtest_headers)
endfunction()

# outrider_recompile(<target> <module> [<regex>]): adds the module's sources, or the matching ones,
# to the target, in the same units. The target has to be of the current folder.
function(outrider_recompile target module)
  get_target_property(sources outrider_${module} SOURCES)
  if(ARGC GREATER 2)
    list(FILTER sources INCLUDE REGEX "${ARGV2}")
  endif()
  outrider_unity(${target})
  foreach(source ${sources})
    foreach(name UNITY_GROUP SKIP_UNITY_BUILD_INCLUSION COMPILE_OPTIONS)
      get_source_file_property(value ${source} TARGET_DIRECTORY outrider_${module} ${name})
      if(value)
        set_source_files_properties(${source} PROPERTIES ${name} "${value}")
      endif()
    endforeach()
  endforeach()
  target_sources(${target} PRIVATE ${sources})
  foreach(name INCLUDE_DIRECTORIES COMPILE_DEFINITIONS)
    set_property(TARGET ${target} APPEND PROPERTY ${name}
                 $<TARGET_PROPERTY:outrider_${module},${name}>)
  endforeach()
endfunction()

# The core once more, under ASan and UBSan. The tests' own code is not instrumented, so that it need
# not be compiled again; preset asan instruments everything.
if(OUTRIDER_SANITIZED_CORE)
  function(outrider_sanitized_module module)
    add_library(sanitized_${module} OBJECT)
    outrider_recompile(sanitized_${module} ${module} ${ARGN})
    outrider_optimise(sanitized_${module} -O0)
    target_compile_options(sanitized_${module} PRIVATE -fsanitize=address,undefined
                                                       ${OUTRIDER_SANITIZER_FLAGS})
  endfunction()
  foreach(module base decode route relay)
    outrider_sanitized_module(${module})
  endforeach()
  outrider_sanitized_module(postgres "/snapshot_source\\.cc$")
endif()

# outrider_sanitized_test(<name> <objects> MODULES <module>... [ARGUMENTS <argument>...])
function(outrider_sanitized_test name objects)
  if(NOT OUTRIDER_SANITIZED_CORE)
    return()
  endif()
  cmake_parse_arguments(PARSE_ARGV 2 test "" "" "MODULES;ARGUMENTS")
  # The linker keeps the first definition of a function, which has to be the instrumented one.
  list(TRANSFORM test_MODULES REPLACE ".+" "$<TARGET_OBJECTS:sanitized_\\0>")
  add_executable(sanitized_${name} ${test_MODULES})
  target_link_libraries(sanitized_${name} PRIVATE ${objects})
  target_link_options(sanitized_${name} PRIVATE -fsanitize=address,undefined
                                                LINKER:--allow-multiple-definition)
  add_test(NAME sanitized_${name} COMMAND sanitized_${name} ${test_ARGUMENTS}
           WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests)
  set_tests_properties(sanitized_${name} PROPERTIES LABELS sanitized TIMEOUT 1800)
endfunction()
