pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
outrider_module(postgres outrider_base outrider_loop outrider_aws outrider_decode outrider_route
                outrider_checkpoint PkgConfig::LIBPQ)
target_link_libraries(outrider_postgres PRIVATE fmt::fmt)
set(cold checkpoints/ preflight/ catalog/ gaps/ peers/ table/
         "client/(aws_iam|conninfo|lock_watch|session_settings|sql_session|sqlstate)"
         "client/(message_schema|shutdown_watch|side_connection|snapshot_notices)"
         "client/(connection_share|effective_conninfo|host_search|session_setup|tls_mode)"
         "replication/(consistency_wait|empty_transactions|slot_gaps|table_problems|unread_slots)"
         "replication/(replication_error|replication_sql|slot_opener|wal_only_watch)")
list(JOIN cold "|" cold)
outrider_unit(outrider_postgres cold "/postgres/(${cold})" ${OUTRIDER_COLD})
outrider_unity_group(outrider_postgres main "/catalog/(partition_map|catalog_gate)\\.cc$")
outrider_unit(outrider_postgres cold_tables "/postgres/(dead_letters|polling|snapshot)/"
              ${OUTRIDER_COLD})
outrider_unit(outrider_postgres receipts "/postgres/(receipts|cleanup)/" ${OUTRIDER_COLD})
outrider_unit(outrider_postgres recovery "/(postgres/recovery/|sorted_rows)" ${OUTRIDER_HOT})
outrider_unity_group(outrider_postgres receipts "/recovery/reconciler\\.cc$")
outrider_unit(outrider_postgres receipt_rows "/(receipt_batch|receipt_table|table_directory)\\.cc$"
              ${OUTRIDER_HOT})
outrider_unit(outrider_postgres schema "/postgres/schema/" ${OUTRIDER_COLD})
set(hot polled_batch polling_source digest_set row_identity snapshot_reader snapshot_source
        streamed_rows table_rows table_source)
list(JOIN hot "|" hot)
outrider_unit(outrider_postgres tables "/(${hot})\\.cc$" ${OUTRIDER_HOT})

# Later versions of mimalloc 3 share a heap among threads, and each allocates through a "theap".
find_file(OUTRIDER_MIMALLOC_HEADER mimalloc.h REQUIRED)
file(STRINGS ${OUTRIDER_MIMALLOC_HEADER} has_theap REGEX "mi_theap_set_default")
if(has_theap)
  target_compile_definitions(outrider_postgres PRIVATE OUTRIDER_MIMALLOC_THEAP)
endif()

# `outrider init` installs the same objects as the shipped files (embedded_sql.h).
file(GLOB files CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/sql/*.sql)
set(sql_files "")
foreach(file ${files})
  get_filename_component(name ${file} NAME_WE)
  outrider_file_literal(text ${file})
  string(APPEND sql_files "{\"${name}\", ${text}},\n")
endforeach()
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/generated/sql_files.cc)
configure_file(client/embedded_sql.cc.in ${embedded} @ONLY)
target_sources(outrider_postgres PRIVATE ${embedded})
