# Tests of an optimised build are compiled with little of it: they need not be fast, the build does.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-O1)
endif()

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
  target_compile_options(${target} PRIVATE -O0 -pthread)
  if(target STREQUAL "unit_base")
    target_precompile_headers(${target} PRIVATE <gmock/gmock.h> <chrono> <deque> <span> <variant>
                              <tl/expected.hpp>)
  else()
    target_precompile_headers(${target} REUSE_FROM unit_base)
  endif()
endfunction()

# tests/unit/<room>/*_test.cc mirrors src/<room>; every file of that name is built (no dead tests).
function(outrider_unit_tests room)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${room}/*_test.cc)
  if(NOT sources OR NOT TARGET outrider_${room})
    return()
  endif()
  add_executable(unit_${room} ${sources})
  target_link_libraries(unit_${room} PRIVATE outrider_${room})
  outrider_gtest(unit_${room})
  add_test(NAME unit_${room} COMMAND unit_${room})
  set_tests_properties(unit_${room} PROPERTIES LABELS unit TIMEOUT 60
                       WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endfunction()

foreach(room base decode route debezium relay loop config control observe kafka postgres demo verify
             app)
  outrider_unit_tests(${room})
endforeach()
foreach(kind sim fault fuzz tidy integration prove bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/CMakeLists.txt)
    add_subdirectory(${kind})
  endif()
endforeach()
