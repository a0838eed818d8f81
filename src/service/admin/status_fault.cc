#include "service/admin/status_fault.h"

#include <algorithm>
#include <chrono>

#include "base/text.h"
#include "service/admin/fault.h"
#include "service/admin/gap_words.h"
#include "service/admin/letter_jobs.h"

namespace outrider {
namespace {

/// How long the status reports a dead letter that went to a topic. The report must expire because
/// the relay cannot see whether such a dead letter was resolved.
constexpr std::chrono::hours kUncountedLetterAge{1};

std::optional<FaultFacts::DeadLetters> dead_letter_facts(const Pipeline& pipeline, Now now) {
  const LetterSummary* summary = pipeline.letter_summary();
  const auto& recent = pipeline.observer().recent().letters();
  // Refusals from before the last count do not tell what is in a table, even if it is away now.
  const bool in_table = pipeline.config().dead_letters.topic.empty();
  const MonoTime::duration count_age =
      in_table ? now.mono - pipeline.letter_summary_at() : kUncountedLetterAge;
  const bool uncounted = std::ranges::any_of(recent, [&](const RecentTroubles::Letter& each) {
    return !each.resolved && now.wall - each.when < count_age;
  });
  const bool counted = summary != nullptr && summary->letters > 0;
  if (!counted && !uncounted) return std::nullopt;
  FaultFacts::DeadLetters letters;
  letters.topic = pipeline.config().dead_letters.topic;
  letters.since = counted ? summary->oldest : recent.front().when;
  if (!uncounted) letters.count = summary->letters - summary->waiting;
  if (counted) letters.waiting = summary->waiting;
  // Find the newest dead letter that may still be stored. The relay is not told when another one
  // removes it, but infers that if the dead-letter table has no row left with that failure reason.
  const auto last = std::ranges::find_if(recent, [&](const RecentTroubles::Letter& each) {
    const auto same = [&each](const auto& count) { return count.first == to_string(each.reason); };
    return !each.resolved && (uncounted || summary->by_reason.empty() ||
                              std::ranges::any_of(summary->by_reason, same));
  });
  if (last != recent.end() && pipeline.active_relay().empty()) {
    letters.last_event = last->event_id;
    letters.last_error = last->message;
  }
  return letters;
}

void add_complaints(FaultFacts& facts, const Pipeline& pipeline) {
  // Ignore the slot's health if its confirmed LSN is beyond what this relay has flushed. Such a
  // slot may have been recreated, so its health does not prove that unsent events are retained.
  const std::optional<SlotHealth>& slot = pipeline.slot_health();
  const Lsn flushed = pipeline.at_server(pipeline.relay().tracker().flushed_lsn());
  if (slot && slot->confirmed_lsn <= flushed) facts.slot_health = slot;
  facts.source = pipeline.source_trouble();
  facts.broker = pipeline.client_trouble();
  facts.producer = pipeline.relay().sink_error();
  facts.held_rows = pipeline.relay_trouble();
  facts.checkpoints = pipeline.checkpoint_trouble();
  if (const std::optional<Stall> stall = pipeline.stall()) {
    const bool letters = stall->why.side == ErrorSide::dead_letters;
    facts.stall = prefixed(letters ? "dead letters cannot be stored: " : "", stall->why);
  }
}

FaultFacts fault_facts(const SupervisedPipeline& supervised, Now now) {
  const Pipeline& pipeline = supervised.current();
  const Relay& relay = pipeline.relay();
  const Pipeline::Readiness readiness = supervised.readiness();
  FaultFacts facts;
  facts.pipeline = pipeline.name();
  facts.sink = pipeline.config().sink();
  if (!polls(pipeline.config())) facts.slot = pipeline.config().source.slot;
  facts.has_streamed = relay.ever_streamed();
  facts.has_unjudged_loss = pipeline.observer().has_unjudged_loss();
  facts.ready = readiness.ready;
  facts.reason = readiness.reason;
  facts.paused = relay.paused_by_operator();
  facts.stopping = relay.stopping() || relay.phase() == Phase::stopped;
  const auto lasted = now.mono - pipeline.unready_since().value_or(now.mono);
  facts.since = supervised.failing_since().value_or(
      now.wall - std::chrono::duration_cast<WallTime::duration>(lasted));
  facts.stop_error = supervised.lasting_error();
  facts.refused_event = pipeline.observer().refused_event();
  if (supervised.isolated()) facts.after_stop = FaultFacts::AfterStop::waits;
  if (supervised.retries() || (facts.stop_error && !supervised.error())) {
    facts.after_stop = FaultFacts::AfterStop::retries;
  }
  if (supervised.restarting()) facts.after_stop = FaultFacts::AfterStop::restarts;
  if (const GapBook* book = pipeline.shown_gaps(); book != nullptr && !book->gaps().empty()) {
    const Gap& first = *std::ranges::min_element(book->gaps(), {}, &Gap::found_at);
    facts.gaps = {std::min(first.found_at, now.wall), gaps_summary(book->gaps()),
                  gap_remedy(first)};
  }
  if (facts.ready) {
    facts.dead_letters = dead_letter_facts(pipeline, now);
  } else if (!pipeline.released()) {
    add_complaints(facts, pipeline);
  }
  return facts;
}

std::optional<PipelineFault> advised_fault(const SupervisedPipeline& supervised,
                                           const FaultFacts& facts) {
  std::optional<PipelineFault> fault = explain_fault(facts);
  if (fault) fault->remedy = supervised.current().observer().advice(fault->remedy);
  return fault;
}

}  // namespace

std::string unready_cause(const SupervisedPipeline& supervised) {
  // A dummy time suffices, because the fault's cause and remedy do not depend on the clock.
  const FaultFacts facts = fault_facts(supervised, Now{});
  const std::optional<PipelineFault> fault =
      facts.ready ? std::nullopt : advised_fault(supervised, facts);
  return fault ? fault->cause + ". To do: " + fault->remedy : std::string();
}

// A long line loses its hint, clause by clause since half of one could mislead, and then the end of
// its cause.
std::string unready_line(const SupervisedPipeline& supervised) {
  constexpr std::size_t kBytesMax = 200;
  constexpr std::string_view kMore = "; ...";
  const FaultFacts facts = fault_facts(supervised, Now{});
  std::string line = facts.pipeline + ": not ready: " + facts.reason;
  const std::size_t hint = line.find("; hint: ");
  if (line.size() > kBytesMax && hint != line.npos) {
    const std::size_t end = line.rfind("; ", kBytesMax - kMore.size());
    line =
        end > hint && end != line.npos ? line.substr(0, end).append(kMore) : line.substr(0, hint);
  }
  const std::string code = explain_fault(facts).value_or(PipelineFault()).code;
  const bool cuts_code = !code.empty() && one_line_of(line, kBytesMax).find(code) == line.npos;
  const std::string tail = cuts_code ? one_line_of(" (" + code + ")", kBytesMax / 2) : "";
  return one_line_of(line, kBytesMax - tail.size()) + tail;
}

void append_fault(JsonWriter& json, const SupervisedPipeline& supervised, Now now, bool exiting) {
  FaultFacts facts = fault_facts(supervised, now);
  if (exiting) facts.after_stop = FaultFacts::AfterStop::exits;
  const std::optional<PipelineFault> fault = advised_fault(supervised, facts);
  json.name("message").text(fault ? fault_message(*fault, now.wall) : "ready, " + facts.reason);
  json.name("detail").text(fault ? fault->detail : "").name("fault");
  if (!fault) {
    json.null();
    return;
  }
  json.open_object().name("state").text(to_string(fault->state));
  if (const std::optional<WallTime> since = fault->since) {
    const auto lasted = std::chrono::duration_cast<std::chrono::seconds>(now.wall - *since);
    json.name("since").text(time_text(*since));
    json.name("seconds").number(std::max<std::int64_t>(lasted.count(), 0));
  } else {
    json.name("since").null().name("seconds").null();
  }
  json.name("cause").text(fault->cause).name("code").text(fault->code);
  json.name("events").text(to_string(fault->events)).name("safety").text(fault->safety);
  json.name("side").text(supervised.current().observer().name_of(fault->side));
  json.name("slot_lost").boolean(fault->is_slot_loss);
  append_steps(json, fault->steps);
  json.name("remedy").text(fault->remedy).close_object();
}

}  // namespace outrider
