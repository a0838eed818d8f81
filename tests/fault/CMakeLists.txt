# Real adapters against servers that misbehave on purpose.
if(TARGET outrider_kafka)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.cc)
  add_executable(fault_kafka ${sources} ${CMAKE_CURRENT_SOURCE_DIR}/../support/cpp/mock_broker.cc)
  target_link_libraries(fault_kafka PRIVATE outrider_kafka)
  outrider_gtest(fault_kafka)
  # They mostly wait, so they start first (COST) and wait beside the other tests. KafkaReal needs a
  # broker, so tests/e2e/exactly_once/test_kafka_sink.py runs it.
  foreach(shard RANGE 4)
    add_test(NAME fault_kafka_${shard} COMMAND fault_kafka --gtest_filter=-KafkaReal.*)
    set_tests_properties(
      fault_kafka_${shard}
      PROPERTIES LABELS fault TIMEOUT 240 COST 90
                 ENVIRONMENT "GTEST_TOTAL_SHARDS=5;GTEST_SHARD_INDEX=${shard}")
  endforeach()

  add_executable(sink_contract sink_contract.cc ../support/cpp/mock_broker.cc ../sim/fake_sink.cc
                               ../sim/invariants.cc)
  target_link_libraries(sink_contract PRIVATE outrider_sinks outrider_stdout outrider_relay
                                              outrider_postgres outrider_keyed)
  if(TARGET outrider_rabbitmq)
    target_compile_definitions(sink_contract PRIVATE OUTRIDER_TESTS_RABBITMQ)
  endif()
  outrider_gtest(sink_contract)
  add_dependencies(suite fault_kafka sink_contract)
  add_test(NAME sink_contract COMMAND sink_contract)
  set_tests_properties(sink_contract PROPERTIES LABELS fault TIMEOUT 240 COST 80)
endif()
