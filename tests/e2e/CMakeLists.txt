# Programs that the Python tests drive where the relay itself would hide what is tested.
if(TARGET outrider_postgres)
  add_executable(dead_letter_driver dead_letters/dead_letter_driver.cc)
  outrider_unoptimised(dead_letter_driver gtest_headers)
  target_link_libraries(dead_letter_driver PRIVATE outrider_postgres)
endif()

add_executable(crash_driver operations/crash_driver.cc)
outrider_unoptimised(crash_driver)
target_link_libraries(crash_driver PRIVATE outrider_crash PkgConfig::rdkafka)

if(TARGET outrider_embedded)
  set(services scripted_service restarting_service german_service)
  foreach(service ${services})
    add_executable(${service} embedded/${service}.cc)
    outrider_unoptimised(${service})
    set_target_properties(${service} PROPERTIES CXX_STANDARD 17)
    target_link_libraries(${service} PRIVATE Outrider::embedded)
  endforeach()
  add_custom_target(embedding_services DEPENDS ${services})
  add_dependencies(suite scripted_service)

  # The proof builds the example as a project of its own. This target gives the linter its flags.
  add_library(parcel_service OBJECT EXCLUDE_FROM_ALL
              ${PROJECT_SOURCE_DIR}/docs/examples/parcel-service/parcel_service.cc)
  target_link_libraries(parcel_service PRIVATE Outrider::embedded outrider_postgres)
endif()

# The unit tests of the example's handler, without the library, since they need none.
add_executable(stream_handler_test
               ${PROJECT_SOURCE_DIR}/docs/examples/parcel-service/stream_handler_test.cc)
outrider_unoptimised(stream_handler_test)
set_target_properties(stream_handler_test PROPERTIES CXX_STANDARD 17)
target_include_directories(stream_handler_test PRIVATE ${PROJECT_SOURCE_DIR}/include)
add_dependencies(suite stream_handler_test)
add_test(NAME unit_parcel_handler COMMAND stream_handler_test)
set_tests_properties(unit_parcel_handler PROPERTIES LABELS unit)

add_subdirectory(harness)
include(receipts/blind_relay.cmake)
