# Programs of ./dev bench. Without the tests they are built on request only, and never installed.
find_package(Threads REQUIRED)
pkg_check_modules(bench_pq REQUIRED IMPORTED_TARGET libpq)
pkg_check_modules(bench_kafka REQUIRED IMPORTED_TARGET rdkafka)

add_executable(paced_reader paced_reader.cc)
add_executable(probe probe.cc ledger.cc topic_reader.cc writers.cc)
target_include_directories(probe PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(probe PRIVATE PkgConfig::bench_pq PkgConfig::bench_kafka Threads::Threads)
outrider_unity(probe)
outrider_file_local(probe kNsPerSecond)
add_executable(producer_limit producer_limit.cc)
target_link_libraries(producer_limit PRIVATE PkgConfig::bench_kafka)
target_compile_options(producer_limit PRIVATE -Wno-old-style-cast)  # librdkafka's macros.
target_include_directories(producer_limit PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
add_executable(delay_line delay_line.cc)
foreach(program paced_reader probe producer_limit delay_line)
  outrider_optimise(${program} -O2)
endforeach()
add_custom_target(bench_programs DEPENDS paced_reader probe producer_limit delay_line)

# ./dev bench client compiles this itself, also against released headers. Lint needs its flags.
add_executable(client_loops EXCLUDE_FROM_ALL client_loops.cc)
target_include_directories(client_loops PRIVATE ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(client_loops PRIVATE PkgConfig::bench_pq PkgConfig::bench_kafka
                                           Threads::Threads)

# The bare clients of ./dev bench sinks, and its HTTP endpoint.
find_package(CURL REQUIRED)
pkg_check_modules(bench_rabbitmq QUIET IMPORTED_TARGET librabbitmq)
add_executable(sqs_limit sqs_limit.cc)
target_link_libraries(sqs_limit PRIVATE CURL::libcurl)
add_executable(webhook_limit webhook_limit.cc)
target_link_libraries(webhook_limit PRIVATE CURL::libcurl)
add_executable(webhook_receiver webhook_receiver.cc)
set(limits sqs_limit webhook_limit webhook_receiver)
if(bench_rabbitmq_FOUND)
  add_executable(rabbitmq_limit rabbitmq_limit.cc)
  target_link_libraries(rabbitmq_limit PRIVATE PkgConfig::bench_rabbitmq)
  list(APPEND limits rabbitmq_limit)
endif()
pkg_check_modules(bench_nats QUIET IMPORTED_TARGET libnats)
if(bench_nats_FOUND)
  find_package(OpenSSL REQUIRED)
  add_executable(nats_limit nats_limit.cc)
  target_link_libraries(nats_limit PRIVATE PkgConfig::bench_nats OpenSSL::SSL Threads::Threads)
  list(APPEND limits nats_limit)
endif()
foreach(program ${limits})
  target_include_directories(${program} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
  outrider_optimise(${program} -O2)
endforeach()
add_custom_target(sink_limits DEPENDS ${limits})

# Micro-benchmarks of the hot path, where Google Benchmark is installed.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/micro/*.cc)
  add_executable(micro EXCLUDE_FROM_ALL ${sources})
  target_include_directories(micro PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  outrider_optimise(micro -O3)
  outrider_unity(micro)
  target_link_libraries(micro PRIVATE outrider_relay outrider_decode outrider_route outrider_base
                                      benchmark::benchmark_main)
  if(OUTRIDER_TESTS AND NOT OUTRIDER_SANITIZE)
    set_target_properties(micro PROPERTIES EXCLUDE_FROM_ALL OFF)
    add_test(NAME micro_benchmarks COMMAND micro)
    set_tests_properties(micro_benchmarks PROPERTIES LABELS bench TIMEOUT 60
                         ENVIRONMENT BENCH_ROWS=1000)
  endif()
endif()

# librdkafka's RD_KAFKA_V_* macros expand to statement expressions.
target_compile_options(producer_limit PRIVATE $<$<CXX_COMPILER_ID:Clang>:-Wno-gnu-statement-expression>)
