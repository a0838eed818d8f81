# Real adapters against servers that misbehave on purpose.

# outrider_fault_shards(<program> <count> <argument>...): its tests mostly wait, so they start first
# (COST) and wait beside each other.
function(outrider_fault_shards program count)
  math(EXPR last "${count} - 1")
  foreach(shard RANGE ${last})
    add_test(NAME ${program}_${shard} COMMAND ${program} ${ARGN})
    set_tests_properties(
      ${program}_${shard}
      PROPERTIES LABELS fault TIMEOUT 240 COST 90
                 ENVIRONMENT "GTEST_TOTAL_SHARDS=${count};GTEST_SHARD_INDEX=${shard}")
  endforeach()
endfunction()

if(TARGET outrider_kafka)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cc)
  add_executable(fault_kafka ${sources} ${CMAKE_CURRENT_SOURCE_DIR}/../support/cpp/mock_broker.cc)
  target_link_libraries(fault_kafka PRIVATE outrider_kafka)
  outrider_gtest(fault_kafka)
  # KafkaReal needs a broker, so tests/e2e/exactly_once/test_kafka_sink.py runs it.
  outrider_fault_shards(fault_kafka 5 --gtest_filter=-KafkaReal.*)

  add_executable(sink_contract sink_contract.cc ../support/cpp/mock_broker.cc ../sim/fake_sink.cc
                               ../sim/invariants.cc)
  target_link_libraries(sink_contract PRIVATE outrider_sinks outrider_stdout outrider_relay
                                              outrider_postgres outrider_keyed)
  if(TARGET outrider_rabbitmq)
    target_compile_definitions(sink_contract PRIVATE OUTRIDER_TESTS_RABBITMQ)
  endif()
  if(TARGET outrider_nats)
    target_compile_definitions(sink_contract PRIVATE OUTRIDER_TESTS_NATS)
  endif()
  outrider_gtest(sink_contract)
  add_dependencies(suite fault_kafka sink_contract)
  outrider_fault_shards(sink_contract 2)
endif()
