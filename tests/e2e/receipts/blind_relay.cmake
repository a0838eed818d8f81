# outrider_blind: the relay with a catalog watch that finds nothing, so that only the receipts
# show a hidden row. The changed file is linked first, and the linker keeps the first definitions.
include(${CMAKE_CURRENT_LIST_DIR}/../../support/cpp/mutant.cmake)

set(watch src/postgres/catalog/catalog_watch.cc)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${watch})
file(READ ${CMAKE_SOURCE_DIR}/${watch} text)
outrider_replace(text "the blind relay" ${watch} "found = look(seen, floor);" "found;")
outrider_write(${CMAKE_CURRENT_BINARY_DIR}/blind/catalog_watch.cc "${text}")

add_executable(outrider_blind EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/blind/catalog_watch.cc)
target_compile_options(outrider_blind PRIVATE -Og)
target_link_libraries(outrider_blind PRIVATE outrider_app outrider_postgres)
target_link_options(outrider_blind PRIVATE LINKER:--allow-multiple-definition)
