find_package(CLI11 REQUIRED)

include(${CMAKE_SOURCE_DIR}/cmake/version.cmake)
outrider_version(${CMAKE_SOURCE_DIR})
configure_file(version.h.in ${CMAKE_CURRENT_BINARY_DIR}/generated/app/version.h @ONLY)

# The page goes into the binary; a change of it is a reason to read it again.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS status_page.html)
file(READ status_page.html OUTRIDER_STATUS_PAGE)
configure_file(status_page.cc.in ${CMAKE_CURRENT_BINARY_DIR}/generated/app/status_page.cc @ONLY)

outrider_room(app outrider_base outrider_config outrider_control outrider_debezium outrider_decode
              outrider_kafka outrider_loop outrider_observe outrider_postgres outrider_relay
              outrider_route)
target_sources(outrider_app PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated/app/status_page.cc)
target_include_directories(outrider_app PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
target_link_libraries(outrider_app PRIVATE CLI11::CLI11)

add_executable(outrider main.cc)
target_include_directories(outrider PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
target_link_libraries(outrider PRIVATE outrider_verify outrider_app CLI11::CLI11)
if(TARGET outrider_demo)
  target_link_libraries(outrider PRIVATE outrider_demo)
endif()
# malloc for the whole process, the libraries included (docs/adr/0028). Sanitizers bring their own.
if(NOT OUTRIDER_SANITIZE)
  find_library(OUTRIDER_MIMALLOC mimalloc REQUIRED)
  target_link_libraries(outrider PRIVATE ${OUTRIDER_MIMALLOC})
endif()
