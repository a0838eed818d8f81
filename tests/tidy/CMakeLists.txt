# The rules read the whole tree, which is slow without optimisation.
add_library(tidy_rules OBJECT tidy_rules.cc folder_rules.cc)
target_include_directories(tidy_rules PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)

add_executable(tidy_test tidy_test.cc)
target_compile_definitions(tidy_test PRIVATE OUTRIDER_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(tidy_test PRIVATE tidy_rules)
outrider_gtest(tidy_test)
add_dependencies(suite tidy_test)
add_test(NAME tidy_test COMMAND tidy_test)
set_tests_properties(tidy_test PROPERTIES LABELS tidy TIMEOUT 180)
