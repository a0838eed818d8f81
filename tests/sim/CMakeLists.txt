# The simulator over the real core, and the same simulator over deliberately broken cores.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_library(sim_objects OBJECT ${sources}
            ${CMAKE_SOURCE_DIR}/src/sinks/kafka/batches/batch_pace.cc)
target_include_directories(sim_objects PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(sim_objects PUBLIC outrider_relay outrider_postgres outrider_keyed)
outrider_unity(sim_objects)
outrider_file_local(sim_objects link_error)

# The search of the position topic is compiled file by file, so that a mutant can replace it.
add_library(sim_pair STATIC pair/pair_world.cc
            ${CMAKE_SOURCE_DIR}/src/sinks/kafka/checkpoints/position_search.cc
            ${CMAKE_SOURCE_DIR}/src/sinks/kafka/checkpoints/tenure_search.cc)
target_include_directories(sim_pair PRIVATE ${CMAKE_SOURCE_DIR}/tests)
target_link_libraries(sim_pair PRIVATE outrider_relay outrider_checkpoint fmt::fmt)
target_link_libraries(sim_objects PUBLIC sim_pair)

add_executable(sim)
target_link_libraries(sim PRIVATE sim_objects)
add_dependencies(suite sim)
add_test(NAME sim_seeds COMMAND sim --seeds 10000)
add_test(NAME sim_keyed_seeds COMMAND sim --keyed --seeds 3000)
# The timeouts only end a hang. They allow for an unoptimised build that shares its core.
set_tests_properties(sim_seeds sim_keyed_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 100)
add_test(NAME sim_receipts_seeds COMMAND sim --receipts --seeds 5000)
add_test(NAME sim_keyed_receipts_seeds COMMAND sim --keyed --receipts --seeds 1000)
add_test(NAME sim_pair_seeds COMMAND sim --pair --seeds 3000)
set_tests_properties(sim_receipts_seeds sim_keyed_receipts_seeds sim_pair_seeds
                     PROPERTIES LABELS sim TIMEOUT 1800)
# These seeds reach rare states after a restore (dead letters that share a row position, a slot
# ahead of the relay, an idle server that lacks a transaction in flight, a skipped message) and
# beside a clone. The second line has a slot that is replaced before a process has signed the
# checkpoint, and a failover that loses a transaction whose first event waits for room. In the
# third, a checkpoint is still in flight when the relay finds its slot replaced.
foreach(seed 1065929 1066259 1223745 1025700 1003960 1011417 1147957
             1122019 1167911 1106416 1159655
             1113591 1113595 1129334)
  add_test(NAME sim_seed_${seed} COMMAND sim --seed ${seed})
  set_tests_properties(sim_seed_${seed} PROPERTIES LABELS sim TIMEOUT 60)
endforeach()
outrider_sanitized_test(sim sim_objects MODULES relay postgres route decode base
                        ARGUMENTS --seeds 300)

add_subdirectory(outages)

add_custom_target(simulators DEPENDS sim sim_outages)

include(${CMAKE_SOURCE_DIR}/tests/support/cpp/mutant.cmake)

# A mutant's file is linked ahead of this core, and the linker keeps the first definition of each
# function. That replaces every call only because nothing here is inlined.
outrider_precompile(relay_headers <core/relay/relay.h> <algorithm>)
target_link_libraries(relay_headers PRIVATE outrider_relay)
add_library(unoptimised_relay STATIC)
outrider_recompile(unoptimised_relay relay)
outrider_unoptimised(unoptimised_relay relay_headers)

# A mutant is the core with a piece of text replaced; further pairs may follow. In a header it must
# leave the layout of the types alone, since the simulator itself is not compiled again.
function(outrider_mutant name file from to)
  set(dir ${CMAKE_CURRENT_BINARY_DIR}/mutants/${name})

  set(source ${CMAKE_SOURCE_DIR}/${file})
  file(READ ${source} text)
  outrider_replace(text "mutant ${name}" ${file} "${from}" "${to}")
  set(at 4)
  while(at LESS ARGC)
    math(EXPR next "${at} + 1")
    outrider_replace(text "mutant ${name}" ${file} "${ARGV${at}}" "${ARGV${next}}")
    math(EXPR at "${at} + 2")
  endwhile()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  string(REGEX REPLACE "^src/" "${dir}/" changed ${file})
  outrider_write(${changed} "${text}")

  add_library(mutant_${name} OBJECT)
  target_link_libraries(mutant_${name} PRIVATE outrider_relay)
  if(file MATCHES "\\.h$")
    outrider_recompile(mutant_${name} relay)
    target_include_directories(mutant_${name} BEFORE PRIVATE ${dir})
    outrider_unoptimised(mutant_${name})
  else()
    target_sources(mutant_${name} PRIVATE ${changed})
    outrider_unoptimised(mutant_${name} relay_headers)
  endif()
  add_executable(sim_${name} $<TARGET_OBJECTS:mutant_${name}>)
  target_link_libraries(sim_${name} PRIVATE unoptimised_relay sim_objects)
  target_link_options(sim_${name} PRIVATE LINKER:--allow-multiple-definition)
  add_dependencies(simulators sim_${name})
  set_target_properties(unoptimised_relay mutant_${name} sim_${name}
                        PROPERTIES EXCLUDE_FROM_ALL ${OUTRIDER_MUTANTS_APART})
  if(from STREQUAL to)
    set(test sim_passes_${name})
    add_test(NAME ${test} COMMAND sim_${name} --seeds 300)
  else()
    set(test sim_catches_${name})
    string(REGEX MATCH "^(keyed|receipts|pair)" sink ${name})
    list(TRANSFORM sink PREPEND --)
    add_test(NAME ${test} COMMAND sim_${name} ${sink} --seeds 3000 --expect-breach)
  endif()
  set_tests_properties(${test} PROPERTIES LABELS mutant TIMEOUT 900)
endfunction()

# An abort counts as a catch, so a broken link would pass every mutant. This control, which is built
# in the same way and changes nothing, must survive.
outrider_mutant(unchanged_relay src/core/relay/relay.cc "window_.fit(path);" "window_.fit(path);")

outrider_mutant(store_that_runs_ahead_of_the_slot src/core/checkpoint/witness.cc
  "std::optional(wanted_)" "std::optional(Lsn::from_wire(wanted_.to_wire() + 100'000))")

outrider_mutant(relay_that_gives_a_message_the_next_position src/core/relay/transaction_handler.cc
  "message.lsn.to_wire() - 1" "message.lsn.to_wire()")
outrider_mutant(tracker_that_confirms_early src/core/relay/ack_tracker.cc
  "ring_.front().open_records != 0 ||" "")
outrider_mutant(tracker_that_confirms_a_keepalive_in_flight src/core/relay/ack_tracker.cc
  "if (!ring_.empty()) {\n    ring_.back().commit_end_lsn = std::max(ring_.back().commit_end_lsn, wal_end)"
  "if (false) {\n    ring_.back().commit_end_lsn = std::max(ring_.back().commit_end_lsn, wal_end)")
outrider_mutant(tracker_that_takes_a_position_for_a_commit src/core/relay/ack_tracker.cc
  "open_is_empty_ = commit_lsn < std::max(" "open_is_empty_ = commit_lsn <= std::max(")
outrider_mutant(tracker_that_forgets_what_is_in_the_ring src/core/relay/ack_tracker.cc
  "open_entry_ = open_is_settled_ ? kNone : find(commit_lsn)" "open_entry_ = kNone")
outrider_mutant(tracker_that_never_sends_lost_rows_again src/core/relay/ack_tracker.cc
  "rows_[next.sequence - first_sequence_].state == State::lost"
  "rows_[next.sequence - first_sequence_].state == State::settled")
outrider_mutant(tracker_that_moves_while_rows_are_lost src/core/relay/ack_tracker.cc
  "    if (row.state == State::at_sink) {\n      leave(row);\n      row.state = State::lost;"
  "    if (row.state == State::at_sink) {\n      leave(row);\n      row.state = State::settled;")
outrider_mutant(tracker_that_replays_into_one_transaction src/core/relay/ack_tracker.cc
  "last_taken_ = 0" "")
outrider_mutant(gate_that_never_resumes src/core/relay/flow_gate.h
  "open_ = true;\n    }" "open_ = false;\n    }")
outrider_mutant(gate_that_never_closes src/core/relay/flow_gate.h
  "open_ = false" "open_ = true")
outrider_mutant(window_that_stays_after_a_timeout src/core/relay/relay.cc "window_.fit(path);" "")
outrider_mutant(relay_that_drops_a_held_row src/core/relay/relay.cc
  "publisher.held_until()) {\n    handle_pending(now);"
  "publisher.held_until()) {\n    pending_.held = false;")
outrider_mutant(relay_that_never_answers src/core/relay/relay.cc
  "tenure_->confirmer.due(confirmable(), now.mono)"
  "(tenure_->confirmer.due(confirmable(), MonoTime{}) ||
    (confirmable() > tenure_->confirmer.confirmed() && tenure_->confirmer.due(confirmable(), now.mono)))")
outrider_mutant(relay_that_keeps_the_tracker_over_a_new_producer src/core/relay/publisher.cc
  "  tracker_.producer_lost()" "  tracker_.link_lost()")
outrider_mutant(relay_that_confirms_past_the_witness src/core/relay/stream_handshake.cc
  "std::min(tracker_.flushed_lsn(), ports_.checkpoints.durable())" "tracker_.flushed_lsn()")

outrider_mutant(relay_that_sends_a_row_whose_letter_is_stored src/core/relay/dead_letterer.cc
  "return letter.content ==" "return !letter.mapped && letter.content ==")

# A core that forgets the order within a transaction: a row the sink cannot take now is set aside
# and sent after the others, at the commit.
outrider_mutant(relay_that_forgets_the_order_within_a_transaction src/core/relay/publisher.cc
  "  if (*produced == ProduceStatus::busy) {\n    return false;\n  }\n  const std::uint32_t size = in_flight_size(record);"
  "  static std::string aside[4];
  const std::uint32_t size = in_flight_size(record);
  if (*produced == ProduceStatus::busy && aside[0].empty() && row.transaction.rows > 0) {
    aside[0] = record.topic;
    aside[1] = record.key.value_or(\"\");
    aside[2] = record.value.value_or(\"\");
    aside[3] = record.headers.at(0).value.value_or(\"\");
    tracker_.take_row(size, AckTracker::Place::sink);
    return true;
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  if (!aside[0].empty()) {
    Record late;
    late.topic = aside[0];
    late.key = aside[1];
    late.value = aside[2];
    late.headers.push_back({\"id\", aside[3]});
    while (*ports_.sink.produce(late, row.sequence - 1, {}, now) == ProduceStatus::busy) {}
    outlet_.isolator().sent(row.sequence - 1, Sent::in_batch);
    aside[0].clear();
  }")
outrider_mutant(relay_that_sends_a_held_row_after_the_last_status src/core/relay/relay.cc
  "pending_.held = false;\n  source_.finish();" "source_.finish();")

# "A dead letter is in flight" ends with an answer only, not with its producer. A counter that the
# simulator leaves alone holds the number of letters at the last answer.
outrider_mutant(relay_that_remembers_a_dead_letter_of_a_lost_producer src/core/relay/publisher.cc
  "  counters_.topic_faults += refused"
  "  if (ports_.letter_writer == nullptr && counters_.dead_letters > counters_.truncates) {
    return fail(ErrorKind::fatal, \"a dead letter cannot be kept\", \"\");
  }
  counters_.topic_faults += refused"
  "  if (!DeadLetterRetry::owns(sequence) &&"
  "  counters_.truncates = counters_.dead_letters;\n  if (!DeadLetterRetry::owns(sequence) &&"
  "  outlet_.producer_lost()"
  "  if (outlet_.isolator().isolating()) counters_.truncates = counters_.dead_letters;
  outlet_.producer_lost()")
outrider_mutant(relay_that_keeps_its_isolator_over_a_new_producer src/core/relay/outlet.cc
  "producer_ = PerProducer{}" "producer_.marked = ResumePoint{}")
outrider_mutant(keyed_relay_that_sends_the_followers_of_a_parked_key src/core/relay/dead_letterer.cc
  "answers_->take_followers(sequence)" "{}")
outrider_mutant(retry_that_removes_letters_that_are_not_delivered
  src/core/relay/dead_letter_outcomes.cc
  "if (fate == Fate::open || fate == Fate::unsent) {"
  "if (gone.delivered) fate = Fate::delivered;\n    if (fate == Fate::open || fate == Fate::unsent) {")
outrider_mutant(relay_without_a_breaker src/core/relay/dead_letterer.cc
  "book_.policy.dead_lettered();" "")
outrider_mutant(relay_that_confirms_an_unchecked_position src/core/relay/stream_handshake.cc
  "{durable, history_.verified(), " "{durable, ")
outrider_mutant(relay_that_reconnects_behind_its_last_commit src/core/relay/stream_handshake.cc
  "slot_->replay_from(receipts_.in_use() ? Lsn() : history_.replay_from());" "")
outrider_mutant(history_that_knows_a_commit_by_its_position_alone src/core/relay/wal_history.cc
  "!matches(marks_[expected_], open_)" "false")
outrider_mutant(history_that_skips_by_an_idle_position src/core/relay/wal_history.cc
  "point.lsn = std::min(point.lsn, end_of(mark));" "")

outrider_mutant(receipts_that_the_clean_up_ignores src/postgres/cleanup/removal_rule.cc
  "sql_or(each.is_sent, " "sql_or(\"true\", ")
outrider_mutant(receipts_for_an_unverified_replay src/core/relay/receipt_ledger.cc
  "history_.has_verified(entry.commit_lsn)" "true")
outrider_mutant(receipts_that_the_slot_overtakes src/core/relay/stream_handshake.cc
  ", receipts_.durable()})" "})")

outrider_mutant(pair_that_infers_a_hand_over_from_the_slot src/core/relay/stream_handshake.cc
  "tenure_ > 0 && checkpoints.superseded_tenure() >= tenure_"
  "!joined_ && start_.slot_confirmed_lsn > position()")
outrider_mutant(pair_that_believes_a_late_checkpoint src/sinks/kafka/checkpoints/tenure_search.cc
  "other.tenure > latest.tenure" "false")
outrider_mutant(pair_that_streams_before_it_has_read_the_pause src/core/relay/stream_handshake.cc
  "return ports_.peers->hold_is_checked();" "return true;")
outrider_mutant(pair_that_forgets_a_discard src/core/relay/known_letters.cc
  "ahead.with_discarded = true;" "")
