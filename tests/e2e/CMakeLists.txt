# Programs that the Python tests drive where the relay itself would hide what is tested.
if(TARGET outrider_postgres)
  add_executable(dead_letter_driver dead_letters/dead_letter_driver.cc)
  outrider_unoptimised(dead_letter_driver gtest_headers)
  target_link_libraries(dead_letter_driver PRIVATE outrider_postgres)
endif()

add_subdirectory(harness)
include(receipts/blind_relay.cmake)
