# Outrider::embedded: the daemon's modules in one shared library that exports only its API.
add_library(outrider_embedded SHARED absent_sinks.cc embedded_operations.cc embedded_relay.cc
                                     event_batch.cc relay_link.cc relay_status.cc service_host.cc)
add_library(Outrider::embedded ALIAS outrider_embedded)
outrider_unity(outrider_embedded)
target_sources(outrider_embedded PRIVATE private_fmt.cc)
set_source_files_properties(private_fmt.cc PROPERTIES COMPILE_OPTIONS "-O0;-fno-lto")
target_include_directories(outrider_embedded PUBLIC ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(outrider_embedded PRIVATE outrider_daemon outrider_net fmt::fmt)
outrider_link_hot_objects(outrider_embedded EXCEPT rabbitmq nats)

# A helper thread may outlive the last relay, so the library is never unloaded.
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
target_link_options(outrider_embedded PRIVATE LINKER:--version-script=${exports}
                                              LINKER:--as-needed LINKER:-z,nodelete
                                              LINKER:--build-id=sha1)
if(NOT OUTRIDER_SANITIZE)
  target_link_options(outrider_embedded PRIVATE LINKER:--no-undefined)
endif()
include(${PROJECT_SOURCE_DIR}/cmake/version.cmake)
outrider_version(${PROJECT_SOURCE_DIR})
set_target_properties(outrider_embedded PROPERTIES OUTPUT_NAME outrider-embedded
                      SOVERSION ${OUTRIDER_SOVERSION}
                      LINK_DEPENDS ${exports} LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
