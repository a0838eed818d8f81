find_package(yaml-cpp REQUIRED)
outrider_module(config outrider_base
                $<IF:$<TARGET_EXISTS:yaml-cpp::yaml-cpp>,yaml-cpp::yaml-cpp,yaml-cpp>)
outrider_compile_unit(outrider_config main ${OUTRIDER_COLD})
target_link_libraries(outrider_config PRIVATE fmt::fmt)
outrider_embed(outrider_config kConfigurationPage configuration.md.in)
