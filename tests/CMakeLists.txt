# Tests of an optimised build are compiled with little of it: they need not be fast, the build does.
add_compile_options($<$<CONFIG:Release,RelWithDebInfo>:-O1>)

find_package(GTest REQUIRED)
include(GoogleTest)

# GoogleTest's headers and templates are most of a test's compile time: parse them once for all
# programs, and do not optimise them.
function(outrider_gtest target)
  target_include_directories(${target} PRIVATE ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(${target} PRIVATE GTest::gmock GTest::gtest_main)
  if(CMAKE_BUILD_TYPE STREQUAL "Debug")
    return()
  endif()
  outrider_optimise(${target} -O0)
  target_compile_options(${target} PRIVATE -pthread)
  if(target STREQUAL "unit_base")
    target_precompile_headers(${target} PRIVATE <gmock/gmock.h> <chrono> <deque> <span> <variant>
                              <tl/expected.hpp>)
  else()
    target_precompile_headers(${target} REUSE_FROM unit_base)
  endif()
endfunction()

# tests/unit mirrors src; every *_test.cc in it is built (no dead tests).
function(outrider_unit_tests folder)
  get_filename_component(module ${folder} NAME)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS unit/${folder}/*_test.cc)
  if(NOT sources)
    return()
  endif()
  add_executable(unit_${module} ${sources})
  target_link_libraries(unit_${module} PRIVATE outrider_${module})
  outrider_gtest(unit_${module})
  add_test(NAME unit_${module} COMMAND unit_${module})
  set_tests_properties(unit_${module} PROPERTIES LABELS unit TIMEOUT 60
                       WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endfunction()

get_property(folders GLOBAL PROPERTY OUTRIDER_MODULES)
foreach(folder ${folders})
  outrider_unit_tests(${folder})
endforeach()
# What the admin interface answers is checked as the commands print it.
target_link_libraries(unit_admin PRIVATE outrider_commands)

foreach(kind sim fault fuzz tidy e2e bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/CMakeLists.txt)
    add_subdirectory(${kind})
  endif()
endforeach()
