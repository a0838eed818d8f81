outrider_module(commands outrider_daemon)
outrider_compile_unit(outrider_commands main ${OUTRIDER_COLD})
target_link_libraries(outrider_commands PRIVATE CLI11::CLI11 fmt::fmt)
outrider_unit(outrider_commands doctor
              "/((doctor|take_over)/[a-z_]+|teardown_command|change_over)\\.cc$"
              ${OUTRIDER_COLD})
outrider_unit(outrider_commands text "/(control|reload|status)_text\\.cc$" ${OUTRIDER_COLD})
outrider_unit(outrider_commands adopt "/commands/(adopt|repair)/" ${OUTRIDER_COLD})
# These read whole tables and topics.
outrider_unit(outrider_commands verify "/commands/(verify|trace)/" -O1)
outrider_unit(outrider_commands flags "/command_flags\\.cc$" ${OUTRIDER_CLI11})
outrider_embed(outrider_commands kLookalikesSql outbox_lookalikes.sql.in)
outrider_embed(outrider_commands kOlderRowsSql outbox_older_rows.sql.in)
outrider_file_local(outrider_commands kName reachable)
