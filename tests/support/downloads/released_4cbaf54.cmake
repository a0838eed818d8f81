# Injected into the first release's own build (released.py): the same sources in fewer translation
# units. The groups keep apart files whose private helpers have the same names.
include(${CMAKE_CURRENT_LIST_DIR}/../../../cmake/modules.cmake)

function(outrider_regroup)
  foreach(module app config debezium demo kafka postgres relay route)
    outrider_unity(outrider_${module})
  endforeach()
  outrider_unity_group(outrider_debezium import "/(connector|import|keys|native)_[a-z]+\\.cc$")
  outrider_unity_group(outrider_kafka doctor "/doctor_probe\\.cc$")
  outrider_unity_group(outrider_app second
                       "/(doctor_.*|change_over|teardown_command|.*_links|republish_job)\\.cc$")
  outrider_unity_group(outrider_app flags "/(command_[a-z]+|likely_mistake|run_end)\\.cc$")
  outrider_unity_group(outrider_app text "/control_text\\.cc$")
  outrider_unity_group(outrider_app stdout "/ndjson_sink\\.cc$")
  outrider_file_local(outrider_app CounterRow kCounters kName kNoServer kRepeatInterval reachable)
endfunction()

cmake_language(DEFER CALL outrider_regroup)
