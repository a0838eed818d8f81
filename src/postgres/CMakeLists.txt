pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
outrider_module(postgres outrider_base outrider_loop outrider_decode outrider_route
                PkgConfig::LIBPQ)
outrider_cold(outrider_postgres
              "/postgres/(schema/|preflight/|catalog/|cleanup/|client/sql_session)")
outrider_unity_group(outrider_postgres main "/catalog/(partition_map|catalog_gate)\\.cc$")
outrider_unity_group(outrider_postgres tables "/postgres/(dead_letters|polling|snapshot)/")

# `outrider init` installs the same objects as the shipped files (embedded_sql.h).
foreach(name dead_letters event_trigger messages)
  set(file ${PROJECT_SOURCE_DIR}/sql/${name}.sql)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  if(NOT text MATCHES "-- begin of objects\n(.*)-- end of objects")
    message(FATAL_ERROR "${file} lacks the markers around its objects")
  endif()
  set(${name}_objects "${CMAKE_MATCH_1}")
endforeach()
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/generated/embedded_sql.cc)
configure_file(schema/embedded_sql.cc.in ${embedded} @ONLY)
target_sources(outrider_postgres PRIVATE ${embedded})
