find_package(yaml-cpp REQUIRED)
outrider_module(config outrider_base
                $<IF:$<TARGET_EXISTS:yaml-cpp::yaml-cpp>,yaml-cpp::yaml-cpp,yaml-cpp>)
outrider_cold(outrider_config)
target_link_libraries(outrider_config PRIVATE fmt::fmt)
