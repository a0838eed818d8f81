pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET GLOBAL rdkafka>=2.0.2)
outrider_room(kafka outrider_base outrider_loop PkgConfig::rdkafka)
