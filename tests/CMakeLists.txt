# Tests of an optimised build are compiled with little of it: they need not be fast, the build does.
add_compile_options($<$<CONFIG:Release,RelWithDebInfo>:-O1>)

include(${PROJECT_SOURCE_DIR}/cmake/testing.cmake)

# The programs of ./dev test: those whose tests have the label unit, tidy, sim or fault.
add_custom_target(suite)
add_dependencies(suite outrider)

# outrider_unit_tests(<name> <folder>...): the program unit_<name>, of the folders' *_test.cc.
function(outrider_unit_tests name)
  list(TRANSFORM ARGN REPLACE ".+" "unit/\\0/*_test.cc" OUTPUT_VARIABLE patterns)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  foreach(folder ${ARGN})
    outrider_without_inner_modules(sources ${folder})
  endforeach()
  if(NOT sources)
    return()
  endif()
  list(TRANSFORM ARGN REPLACE "^(.*/)?([a-z]+)$" "outrider_\\2" OUTPUT_VARIABLE modules)
  add_library(${name}_tests OBJECT ${sources})
  target_link_libraries(${name}_tests PUBLIC ${modules})
  outrider_gtest(${name}_tests)
  outrider_unity(${name}_tests)
  add_executable(unit_${name})
  target_link_libraries(unit_${name} PRIVATE ${name}_tests)
  add_dependencies(suite unit_${name})
  add_test(NAME unit_${name} COMMAND unit_${name} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(unit_${name} PROPERTIES LABELS unit TIMEOUT 600)
endfunction()

# tests/unit mirrors src, and every module's tests are built (no dead tests). The modules that
# compose the product share most of their headers, and so a program.
set(composing service/pipeline service/metrics service/admin service/daemon commands)
outrider_unit_tests(app ${composing})
get_property(folders GLOBAL PROPERTY OUTRIDER_MODULES)
list(REMOVE_ITEM folders ${composing})
foreach(folder ${folders})
  get_filename_component(module ${folder} NAME)
  outrider_unit_tests(${module} ${folder})
endforeach()

target_link_libraries(debezium_tests PUBLIC outrider_config)  # Key cases load what is imported.
target_link_libraries(keyed_tests PUBLIC outrider_relay)  # The sink is tested under the real core.

# Files whose helpers have the same names as those of another file.
outrider_unity_group(app_tests second "/(pipeline_check|pipeline_meter|recent_troubles)_test")
outrider_file_local(app_tests error_of)
outrider_unity_group(decode_tests second "/wal2json_decoder_test")
outrider_unity_group(relay_tests second "/ack_tracker_test")
outrider_unity_group(relay_tests third "/slot_judge_test")
outrider_unity_group(postgres_tests second "/(partition_map|sqlstate|cleanup_sql|heartbeat)_test")
target_compile_options(postgres_tests PRIVATE -Wno-shadow)  # Across the files of a unit.
outrider_unity_group(postgres_tests third "/read_pacer_test")
outrider_unity_group(postgres_tests fourth "/silence_judge_test")

outrider_sanitized_test(unit_base base_tests MODULES base)
outrider_sanitized_test(unit_decode decode_tests MODULES decode base)
outrider_sanitized_test(unit_route route_tests MODULES route base)
outrider_sanitized_test(unit_relay relay_tests MODULES relay route decode base)

foreach(kind sim fault fuzz tidy e2e bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/CMakeLists.txt)
    add_subdirectory(${kind})
  endif()
endforeach()
