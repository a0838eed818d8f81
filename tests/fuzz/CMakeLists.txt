# outrider_fuzz(<name> <room>...): <name>_fuzz.cc over the named rooms, with corpus/<name>/.
# Without OUTRIDER_FUZZ the committed corpus is replayed as a test; with it (clang) the program is
# a libFuzzer: `fuzz_<name> -max_total_time=120 NEW_FOLDER corpus/<name>`.
function(outrider_fuzz name)
  add_executable(fuzz_${name} ${name}_fuzz.cc)
  target_include_directories(fuzz_${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests)
  foreach(room ${ARGN})
    if(NOT TARGET outrider_${room})
      message(FATAL_ERROR "fuzz target ${name}: there is no room ${room}")
    endif()
    target_link_libraries(fuzz_${name} PRIVATE outrider_${room})
    if(OUTRIDER_FUZZ)
      target_compile_options(outrider_${room} PRIVATE -fsanitize=fuzzer-no-link)
    endif()
  endforeach()
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  if(OUTRIDER_FUZZ)
    target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} -runs=0 ${corpus})
  else()
    target_sources(fuzz_${name} PRIVATE replay_main.cc)
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} ${corpus})
  endif()
  set_tests_properties(fuzz_${name} PROPERTIES LABELS fuzz TIMEOUT 60)
  add_dependencies(fuzzers fuzz_${name})
endfunction()

add_custom_target(fuzzers)

outrider_fuzz(pgoutput decode)
outrider_fuzz(wal2json decode)
outrider_fuzz(config config)
outrider_fuzz(conninfo config)
outrider_fuzz(topic_pattern route)
outrider_fuzz(message route)
outrider_fuzz(position_record kafka)
outrider_fuzz(replication_protocol postgres)

if(OUTRIDER_FUZZ)
  # Every comparison of two letters of a mistyped key would count as something new, and cost as much
  # as the rest.
  target_compile_options(outrider_config PRIVATE -fno-sanitize-coverage=trace-cmp)
endif()
