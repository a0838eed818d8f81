outrider_sink(handler outrider_keyed)
target_include_directories(outrider_handler PUBLIC ${PROJECT_SOURCE_DIR}/include)
