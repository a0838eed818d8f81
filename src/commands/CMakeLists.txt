outrider_module(commands outrider_daemon)
outrider_cold(outrider_commands)
target_link_libraries(outrider_commands PRIVATE CLI11::CLI11 fmt::fmt)
outrider_unity_group(outrider_commands doctor
                     "/((doctor|take_over)/[a-z_]+|teardown_command|change_over)\\.cc$")
outrider_unity_group(outrider_commands verify "/commands/(verify|trace)/")
outrider_optimise_group(outrider_commands verify -O1)  # They read whole tables and topics.
outrider_unity_group(outrider_commands text "/(control|reload|status)_text\\.cc$")
outrider_unity_group(outrider_commands flags "/command_flags\\.cc$")
outrider_optimise_group(outrider_commands flags -O0)  # CLI11, as in src/app.
outrider_file_local(outrider_commands kName reachable)
