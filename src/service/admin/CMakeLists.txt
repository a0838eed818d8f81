outrider_module(admin outrider_pipeline outrider_control outrider_version)
target_link_libraries(outrider_admin PRIVATE fmt::fmt)
outrider_compile_unit(outrider_admin main ${OUTRIDER_COLD})
outrider_unit(outrider_admin republish "/republish_job\\.cc$" ${OUTRIDER_COLD})

# The status page is one document, with its style sheet and scripts inside.
set(script "")
foreach(part elements focus actions problems overview pipelines events letters letter session)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${part}.js)
  file(READ page/${part}.js text)
  string(APPEND script "\n${text}")
endforeach()
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/page.css)
file(READ page/page.css style)
configure_file(page/page.html status_page.html @ONLY)
outrider_embed(outrider_admin kStatusPage ${CMAKE_CURRENT_BINARY_DIR}/status_page.html)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/generated/kStatusPage.cc
                            PROPERTIES COMPILE_OPTIONS -Wno-overlength-strings)
