#include "service/admin/fault.h"

#include <fmt/format.h>

#include "base/exit_code.h"
#include "base/text.h"
#include "core/model/slot_loss.h"
#include "service/admin/health_words.h"
#include "service/admin/letter_jobs.h"

namespace outrider {
namespace {

using FaultState = PipelineFault::State;

PipelineFault fault_from(Error error) {
  PipelineFault fault;
  fault.code = error.code;
  fault.side = error.side;
  fault.cause = error.headline();
  if (!error.event.empty()) fault.cause += ", which holds up event " + error.event;
  fault.remedy = error.hint;
  error.event.clear();
  fault.detail = describe(error);
  return fault;
}

void set_unknown(PipelineFault& fault) {
  fault.events = EventSafety::unknown;
  fault.safety = "The relay cannot tell now whether events are missing";
}

/// Reports the safety of unsent events as unknown: the relay has skipped none, but cannot check
/// right now that PostgreSQL still holds them.
void set_unchecked(PipelineFault& fault, const FaultFacts& facts) {
  if (!facts.has_streamed) return set_unknown(fault);
  fault.events = EventSafety::unknown;
  fault.safety = fmt::format(
      "Unsent events are kept as long as PostgreSQL keeps {}, which the relay cannot check now",
      facts.slot.empty() ? "their rows" : "replication slot " + quote_escaping(facts.slot, '"'));
}

void set_missing(PipelineFault& fault, const FaultFacts& facts) {
  fault.events = EventSafety::may_be_missing;
  fault.safety = fmt::format("EVENTS MAY BE MISSING in {}", words_of(facts.sink).name);
}

void judge_waiting_events(PipelineFault& fault, const FaultFacts& facts) {
  const std::optional<SlotHealth>& slot = facts.slot_health;
  if (!facts.has_streamed || (!facts.slot.empty() && !slot)) return set_unchecked(fault, facts);
  fault.events = EventSafety::safe;
  if (!slot) {
    fault.safety = "Waiting events are safe in the outbox table";
  } else if (!slot->exists || slot->wal_status == "lost" || !slot->invalidation_reason.empty()) {
    set_missing(fault, facts);
    fault.safety += ", because the replication slot is lost";
  } else if (slot->wal_status == "unreserved") {
    fault.events = EventSafety::at_risk;
    fault.safety =
        "EVENTS ARE AT RISK: PostgreSQL is about to remove their WAL, so raise "
        "max_slot_wal_keep_size now";
  } else {
    fault.safety = "Waiting events are safe in PostgreSQL";
    // Do not print a WAL backlog of zero, since the measurement may predate the unsent events.
    if (slot->backlog_bytes() > 0) {
      fault.safety += fmt::format(" ({} of WAL)", bytes_words(slot->backlog_bytes()));
    }
    if (slot->safe_wal_bytes) {
      fault.safety += " until " + bytes_words(*slot->safe_wal_bytes) + " more WAL is written";
    }
  }
}

std::string how_to_start(const FaultFacts& facts) {
  if (facts.after_stop == FaultFacts::AfterStop::retries) {
    return "wait for the relay to try again, or run \"outrider reload\"";
  }
  return facts.after_stop == FaultFacts::AfterStop::waits ? "run \"outrider restart\""
                                                          : "start the relay again";
}

PipelineFault stop_fault(const Error& error, const FaultFacts& facts) {
  PipelineFault fault = fault_from(error);
  fault.state = FaultState::stopped;
  fault.remedy = fmt::format("{}; then {}", error.hint.empty() ? "remove the cause" : error.hint,
                             how_to_start(facts));
  if (!facts.refused_event.empty()) {
    fault.cause = fmt::format("event {} cannot be published: {}",
                              quote_escaping(facts.refused_event, '"'), fault.cause);
  }
  if (error.kind == ErrorKind::poison || !facts.refused_event.empty() ||
      error.code == kFencedCode) {
    set_unchecked(fault, facts);
  } else if (error.events_may_be_missing) {
    set_missing(fault, facts);
  } else {
    set_unknown(fault);
  }
  if (error.cause == ErrorCause::slot_lost) {
    // The repair starts the pipeline again, or says how to.
    fault.remedy = error.hint;
    fault.steps = {repair_step()};
    fault.is_slot_loss = true;
  }
  if (facts.after_stop == FaultFacts::AfterStop::restarts) {
    fault.remedy = "wait for the pipeline to restart by itself, then read the log's warnings";
  }
  return fault;
}

PipelineFault source_fault(const Error& error, const FaultFacts& facts) {
  PipelineFault fault = fault_from(error);
  if (error.events_may_be_missing) {
    set_missing(fault, facts);
  } else if (error.cause == ErrorCause::unreachable) {
    set_unchecked(fault, facts);
    fault.remedy =
        "start PostgreSQL, or check source.dsn and the network; the relay reconnects by itself";
  } else {
    set_unknown(fault);
  }
  return fault;
}

/// Diagnoses a pipeline that is not delivering although the database reports no error, for example
/// because it is paused or the broker is down.
PipelineFault waiting_fault(const FaultFacts& facts) {
  if (facts.stopping || facts.paused) {
    PipelineFault fault;
    fault.state = facts.stopping ? FaultState::stopping : FaultState::paused;
    fault.cause = facts.stopping ? "the pipeline was asked to stop" : "paused by an operator";
    fault.remedy = facts.stopping ? "wait until it has stopped" : "run \"outrider resume\"";
    return fault;
  }
  if (facts.broker && is_outage(*facts.broker)) return fault_from(*facts.broker);
  if (facts.held_rows) {
    const bool letters = facts.held_rows->side == ErrorSide::dead_letters;
    PipelineFault fault = fault_from(prefixed(letters ? "dead letters: " : "", *facts.held_rows));
    if (!fault.remedy.empty()) fault.remedy += "; the relay retries by itself";
    return fault;
  }
  if (facts.checkpoints) {
    return fault_from(prefixed("the checkpoint table cannot be used: ", *facts.checkpoints));
  }
  for (const Trouble* trouble : {&facts.producer, &facts.stall, &facts.broker}) {
    if (*trouble) return fault_from(**trouble);
  }
  return fault_from(transient(facts.reason));
}

PipelineFault letters_fault(const FaultFacts::DeadLetters& letters, const FaultFacts& facts) {
  PipelineFault fault = fault_from(transient(letters.last_error));
  const std::string last = fault.cause;
  fault.state = FaultState::dead_letters;
  fault.since = letters.since;
  fault.cause = fmt::format("{} event{} could not be published",
                            letters.count ? std::to_string(*letters.count) : "at least 1",
                            letters.count.value_or(1) == 1 ? "" : "s");
  if (!last.empty()) {
    fault.cause +=
        fmt::format(" (most recently {}: {})", quote_escaping(letters.last_event, '"'), last);
  }
  if (letters.waiting > 0) {
    const std::string waiting = fmt::format("{} {} in parked keys", letters.waiting,
                                            letters.waiting == 1 ? "event waits" : "events wait");
    fault.cause = letters.count == 0U ? waiting : fault.cause + ", and " + waiting;
  }
  if (letters.topic.empty()) {
    fault.events = EventSafety::safe;
    fault.safety = fmt::format("Such events are safe in the {} table",
                               facts.slot.empty() ? "outbox" : "dead-letter");
    fault.remedy =
        "see \"outrider dead-letters list\", fix the cause, then \"outrider reload\" and "
        "\"outrider dead-letters retry --all\"";
  } else {
    fault.safety = fmt::format("Such events are kept in topic {} until its retention ends",
                               quote_escaping(letters.topic, '"'));
    fault.remedy = "read them there, remove the cause, and send them again";
  }
  return fault;
}

PipelineFault gaps_fault(const FaultFacts::Gaps& gaps, const FaultFacts& facts) {
  PipelineFault fault;
  fault.state = FaultState::gaps;
  fault.since = gaps.since;
  fault.cause = gaps.summary + (facts.dead_letters ? "; there are dead letters too" : "");
  fault.events = EventSafety::may_be_missing;
  fault.safety = "New events are relayed, and the clean-up keeps the rows of a gap";
  fault.remedy = gaps.remedy.text;
  fault.steps = gaps.remedy.steps;
  fault.code = "GAP";
  fault.side = ErrorSide::database;
  return fault;
}

std::string utc_words(WallTime time) {
  const std::string text = time_text(time);
  return replace_all(text.substr(0, text.find_first_of(".Z")), "T", " ") + " UTC";
}

}  // namespace

const char* to_string(EventSafety safety) {
  constexpr const char* kNames[] = {"safe", "unknown", "at_risk", "may_be_missing"};
  return kNames[static_cast<std::size_t>(safety)];
}

const char* to_string(PipelineFault::State state) {
  constexpr const char* kNames[] = {"dead_letters", "not_ready", "paused",
                                    "stopping",     "stopped",   "gaps"};
  return kNames[static_cast<std::size_t>(state)];
}

std::optional<PipelineFault> explain_fault(const FaultFacts& facts) {
  if (facts.ready) {
    if (facts.gaps) return gaps_fault(*facts.gaps, facts);
    if (!facts.dead_letters) return std::nullopt;
    return letters_fault(*facts.dead_letters, facts);
  }
  PipelineFault fault;
  if (facts.stop_error) {
    fault = stop_fault(*facts.stop_error, facts);
  } else if (facts.source && !facts.stopping) {
    fault = source_fault(*facts.source, facts);
  } else {
    fault = waiting_fault(facts);
    judge_waiting_events(fault, facts);
  }
  if (facts.has_unjudged_loss && !facts.stop_error) {
    set_missing(fault, facts);
    fault.safety += ", because " + slot_cause(facts.slot, SlotFate::lost) +
                    "; the relay deals with that as soon as it can go on";
  }
  if (facts.gaps && fault.events != EventSafety::may_be_missing) {
    fault.events = EventSafety::may_be_missing;
    fault.safety += ". But the pipeline has " + facts.gaps->summary;
  }
  fault.since = facts.since;
  if (fault.remedy.empty()) {
    fault.remedy = "if this lasts, run \"outrider doctor\" and read the log";
  }
  return fault;
}

std::string fault_message(const PipelineFault& fault, WallTime now) {
  const bool stopped = fault.state == FaultState::stopped;
  std::string when = stopped ? "STOPPED" : "NOT READY";
  if (fault.state == FaultState::dead_letters) when = "ready, but with dead letters";
  if (fault.state == FaultState::gaps) when = "ready, but with GAPS";
  if (fault.since) {
    // Show when a pipeline stopped, not for how long: the message is also read after the process
    // has exited, when a duration would be stale.
    when += stopped ? " since " + utc_words(*fault.since)
                    : " for " + duration_words(to_seconds(now - *fault.since));
  }
  return fmt::format("{}: {}. {}. To do: {}.", when, fault.cause, fault.safety, fault.remedy);
}

}  // namespace outrider
