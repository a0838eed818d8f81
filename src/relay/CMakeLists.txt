outrider_module(relay outrider_base outrider_route outrider_decode)
if(OUTRIDER_TESTS)
  # The simulator's mutants replace single files.
  set_target_properties(outrider_relay PROPERTIES UNITY_BUILD OFF)
endif()
