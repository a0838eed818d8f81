# The matrix of a webhook's failures. The test takes every 23rd cell, which shares no factor with
# the size of any dimension; without arguments the program takes all.
add_executable(sim_outages outage_cell.cc outage_matrix.cc)
target_include_directories(sim_outages PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(sim_outages PRIVATE outrider_relay outrider_webhook fmt::fmt)
add_dependencies(suite sim_outages)
# 400 has rules of its own, which a sample of its cells does not reach.
add_test(NAME sim_outages COMMAND sim_outages 1 23 400)
set_tests_properties(sim_outages PROPERTIES LABELS sim TIMEOUT 1800)
