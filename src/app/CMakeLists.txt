add_executable(outrider main.cc)
target_link_libraries(outrider PRIVATE outrider_verify outrider_commands outrider_cli outrider_demo
                                       outrider_version CLI11::CLI11)
# malloc for the whole process, the libraries included (docs/adr/0028). Sanitizers bring their own.
if(NOT OUTRIDER_SANITIZE)
  find_library(OUTRIDER_MIMALLOC mimalloc REQUIRED)
  target_link_libraries(outrider PRIVATE ${OUTRIDER_MIMALLOC})
endif()
