# Tests of an optimised build are compiled with little of it: they need not be fast, the build does.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-O1)
endif()

find_package(GTest REQUIRED)
include(GoogleTest)

# tests/unit/<room>/*_test.cc mirrors src/<room>; every file of that name is built (no dead tests).
function(outrider_unit_tests room)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${room}/*_test.cc)
  if(NOT sources OR NOT TARGET outrider_${room})
    return()
  endif()
  add_executable(unit_${room} ${sources})
  target_include_directories(unit_${room} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  target_link_libraries(unit_${room} PRIVATE outrider_${room} GTest::gmock GTest::gtest_main)
  if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    # Half of a small test's compile time. GCC 12 forgets then which warnings are the library's own.
    target_precompile_headers(unit_${room} PRIVATE <gmock/gmock.h>)
    target_compile_options(unit_${room} PRIVATE
                           $<$<CXX_COMPILER_ID:GNU>:-Wno-array-bounds -Wno-stringop-overflow>)
  endif()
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
