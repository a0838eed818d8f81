#include "service/admin/repair_commands.h"

#include <chrono>
#include <utility>

#include "base/parse_number.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {
namespace {

constexpr std::pair<const char*, bool RepairTerms::*> kRepairFlags[] = {
    {"owes_snapshot", &RepairTerms::owes_snapshot},
    {"has_receipts", &RepairTerms::has_receipts},
    {"has_checkpoint", &RepairTerms::has_checkpoint},
};

class HoldJob final : public LetterJob {
 public:
  HoldJob(ControlServer& server, std::uint64_t session, ControlTarget& target, Now now)
      : LetterJob(server, session, now), target_(&target) {}

  bool step(bool /*at_place*/, Now now) override {
    if (target_ == nullptr) {
      fail_with(transient("a reload has removed the pipeline", "run the command again"));
      return true;
    }
    SupervisedPipeline& pipeline = *target_->for_repair();
    if (!server_.is_open(session_)) {
      pipeline.end_repair();
      return true;
    }
    look_at_ = now.mono + std::chrono::seconds(1);
    if (is_told_) return false;  // The client reads no more.
    is_told_ = pipeline.current().closed();
    if (is_told_) {
      server_.write_line(session_, R"({"progress":{"held":true}})");
    } else {
      tell_progress(now, [](JsonWriter& json) { json.name("waiting").text("it is stopping"); });
    }
    return false;
  }

  bool outlives_client() const override { return true; }
  void forget(const ControlTarget& target) override {
    if (&target == target_) target_ = nullptr;
  }
  MonoTime deadline() const override { return look_at_; }

 private:
  ControlTarget* target_;
  MonoTime look_at_{};
  bool is_told_ = false;
};

Result<SupervisedPipeline*> repairable(ControlTarget& target) {
  if (SupervisedPipeline* const pipeline = target.for_repair()) return pipeline;
  return fail(ErrorKind::configuration,
              "pipeline \"" + target.name() + "\" does not read a slot within a service",
              "give outrider repair the file and the socket of the service");
}

}  // namespace

Result<std::unique_ptr<LetterJob>> make_hold_job(ControlServer& server, std::uint64_t session,
                                                 ControlTarget& target, Now now) {
  OUTRIDER_TRY(SupervisedPipeline* const pipeline, repairable(target));
  OUTRIDER_TRY(pipeline->hold_for_repair());
  return std::make_unique<HoldJob>(server, session, target, now);
}

Result<> start_for_repair(ControlTarget& target, const ControlArguments& arguments) {
  OUTRIDER_TRY(SupervisedPipeline* const pipeline, repairable(target));
  OUTRIDER_TRY(RepairTerms terms, repair_terms_of(arguments));
  return pipeline->start_for_repair(std::move(terms));
}

Result<RepairTerms> repair_terms_of(ControlArguments arguments) {
  const auto take = [&arguments](const char* name) {
    const auto found = arguments.extract(name);
    return found ? found.mapped() : std::vector<std::string>();
  };
  RepairTerms terms;
  take("pipeline");
  for (const auto& [name, flag] : kRepairFlags) terms.*flag = !take(name).empty();
  for (const std::string& text : take("slot_loss")) terms.slot_loss = text;
  std::optional<std::int64_t> until_us;
  for (const std::string& text : take("delivered_until_us")) until_us = parse_number(text);
  const std::vector<std::string> tables = take("vouched_tables");
  const std::vector<std::string> doubts = take("vouched_doubts");
  constexpr auto kLatest =
      std::chrono::floor<std::chrono::microseconds>(WallTime::duration::max()).count();
  if (!arguments.empty() || !until_us || *until_us < 0 || *until_us > kLatest ||
      tables.size() != doubts.size()) {
    return fail(ErrorKind::configuration, "the terms of the repair are not understood",
                "use the outrider of the same version as the service's library");
  }
  terms.delivered_until = WallTime(std::chrono::microseconds(*until_us));
  for (std::size_t i = 0; i < tables.size(); ++i) terms.vouched[tables[i]] = doubts[i];
  return terms;
}

ControlArguments repair_arguments(const RepairTerms& terms) {
  ControlArguments arguments;
  for (const auto& [name, flag] : kRepairFlags) {
    if (terms.*flag) arguments[name] = {"true"};
  }
  if (!terms.slot_loss.empty()) arguments["slot_loss"] = {terms.slot_loss};
  arguments["delivered_until_us"] = {
      std::to_string(terms.delivered_until.time_since_epoch() / std::chrono::microseconds(1))};
  for (const auto& [table, doubt] : terms.vouched) {
    arguments["vouched_tables"].push_back(table);
    arguments["vouched_doubts"].push_back(doubt);
  }
  return arguments;
}

}  // namespace outrider
