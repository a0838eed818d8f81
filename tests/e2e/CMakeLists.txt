# Programs that the Python tests drive where the relay itself would hide what is tested.
if(TARGET outrider_postgres)
  add_executable(dead_letter_driver dead_letters/dead_letter_driver.cc)
  target_include_directories(dead_letter_driver PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
  target_link_libraries(dead_letter_driver PRIVATE outrider_postgres)
endif()

add_subdirectory(harness)
