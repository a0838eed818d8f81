outrider_module(app outrider_commands outrider_cli outrider_demo outrider_crash outrider_version)
target_link_libraries(outrider_app PRIVATE CLI11::CLI11)
outrider_compile_unit(outrider_app main ${OUTRIDER_CLI11})

# Of an inline function the linker keeps the first copy, so the fully optimised objects go first.
add_executable(outrider)
foreach(module decode relay route postgres kafka keyed debezium base loop stdout rabbitmq sqs
               webhook nats net registry checkpoint pipeline observe)
  if(TARGET outrider_${module})
    target_sources(outrider PRIVATE
                   $<FILTER:$<TARGET_OBJECTS:outrider_${module}>,EXCLUDE,unity_cold>)
  endif()
endforeach()
target_link_libraries(outrider PRIVATE outrider_app)
# malloc for the whole process, the libraries included (docs/adr/0028). Sanitizers bring their own.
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
