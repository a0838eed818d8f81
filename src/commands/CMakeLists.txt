outrider_module(commands outrider_daemon outrider_postgres outrider_version PkgConfig::rdkafka)
outrider_compile_unit(outrider_commands main ${OUTRIDER_COLD})
target_link_libraries(outrider_commands PRIVATE CLI11::CLI11 fmt::fmt ${CMAKE_DL_LIBS})
outrider_unit(outrider_commands doctor "/commands/(doctor|take_over|teardown|change_over)/"
              ${OUTRIDER_COLD})
outrider_unit(outrider_commands text "/(control|reload|status)_text\\.cc$" ${OUTRIDER_COLD})
outrider_unit(outrider_commands adopt "/commands/(adopt|repair|shared/losses)/" ${OUTRIDER_COLD})
# These read whole tables and topics.
outrider_unit(outrider_commands verify "/commands/(verify|trace)/|/activity\\.cc$" -O1)
outrider_unit(outrider_commands demo "/commands/demo/" ${OUTRIDER_COLD})
# CLI11 is slow to compile, so all that use it are one unit.
outrider_unit(outrider_commands flags "/commands/cli/|_flags\\.cc$" ${OUTRIDER_CLI11})
outrider_embed(outrider_commands kLookalikesSql shared/database/outbox_lookalikes.sql.in)
outrider_embed(outrider_commands kOlderRowsSql shared/database/outbox_older_rows.sql.in)
outrider_file_local(outrider_commands kName reachable)

add_library(outrider_app STATIC main.cc)
target_link_libraries(outrider_app PUBLIC outrider_commands outrider_crash)
outrider_optimise(outrider_app -O0)

add_executable(outrider)
# Users' scripts and images take the program from this folder.
set_target_properties(outrider PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/src/app)
outrider_link_hot_objects(outrider)
target_link_libraries(outrider PRIVATE outrider_app)
# malloc for the whole process, the libraries included (docs/internals/design/program.md).
# Sanitizers bring their own.
if(NOT OUTRIDER_SANITIZE)
  find_library(OUTRIDER_MIMALLOC mimalloc REQUIRED)
  target_link_libraries(outrider PRIVATE ${OUTRIDER_MIMALLOC})
  execute_process(COMMAND ${CMAKE_NM} --dynamic --defined-only ${OUTRIDER_MIMALLOC}
                  OUTPUT_VARIABLE symbols ERROR_QUIET)
  if(symbols MATCHES " mi_malloc\n" AND NOT symbols MATCHES " malloc\n")
    add_library(outrider_allocator OBJECT allocator.cc)
    target_compile_definitions(outrider_allocator PRIVATE OUTRIDER_FORWARD_MALLOC)
    target_compile_options(outrider_allocator PRIVATE -fno-plt)
    target_link_libraries(outrider PRIVATE outrider_allocator)
  endif()
endif()
