#include "service/admin/gap_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "service/admin/gap_words.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kAcceptPollInterval{50};

tl::unexpected<Error> bad_gap_argument(std::string what) {
  return fail(ErrorKind::configuration, std::move(what),
              "\"outrider gaps list\" shows the open gaps; accept takes --number N or --all");
}

class AcceptGapsJob final : public LetterJob {
 public:
  AcceptGapsJob(ControlServer& server, std::uint64_t session, ControlTarget& target,
                std::vector<Gap> gaps, Now now)
      : LetterJob(server, session, now), target_(target), gaps_(std::move(gaps)) {}

  bool step(bool /*at_place*/, Now now) override {
    const Result<GapBook*> found = target_.gaps();
    if (!found) {
      fail_with(found.error());
      return true;
    }
    const GapBook& book = **found;
    const auto is_open = [&book](const Gap& gap) { return book.find(gap.number) != nullptr; };
    if (std::ranges::any_of(gaps_, is_open)) {
      closed_in_.reset();
    } else if (!closed_in_) {
      closed_in_ = book.revision();
    }
    if (closed_in_ && book.stored_revision() >= *closed_in_) {
      finish_with([&](JsonWriter& json) {
        append_gaps(json, gaps_);
        json.name("receipts").boolean(book.is_reconciled());
      });
      return true;
    }
    tell_progress(now, [this](JsonWriter& json) {
      json.name("waiting").text(closed_in_ ? "the checkpoint is not stored yet"
                                           : "the receipts are not written yet");
    });
    poll_at_ = now.mono + kAcceptPollInterval;
    return false;
  }

  MonoTime deadline() const override { return poll_at_; }

 private:
  ControlTarget& target_;
  std::vector<Gap> gaps_;
  std::optional<std::uint64_t> closed_in_;  ///< The book's first revision without these gaps.
  MonoTime poll_at_{};
};

}  // namespace

Result<std::string> list_gaps(const ControlArguments& arguments,
                              const std::vector<ControlTarget*>& targets) {
  for (const auto& [name, values] : arguments) {
    if (name != "pipeline") return bad_gap_argument("argument \"" + name + "\" is unknown");
  }
  JsonWriter json;
  json.open_object().name("result").open_object().name("pipelines").open_array();
  for (ControlTarget* target : targets) {
    Result<const GapBook*> book = target->gaps_of_active();
    if (*book == nullptr) book = target->gaps();
    if (!book && targets.size() == 1) return fail(book.error());
    json.open_object().name("name").text(target->name());
    const SupervisedPipeline* const pipeline = target->supervised();
    append_gaps(json, book.value_or(nullptr),
                pipeline != nullptr ? &pipeline->current().observer() : nullptr);
    json.name("trouble").text(book ? "" : describe(book.error())).close_object();
  }
  return json.close_array().close_object().close_object().json();
}

Result<std::vector<std::int64_t>> gap_numbers_of(const ControlArguments& arguments) {
  std::vector<std::int64_t> numbers;
  bool all = false;
  for (const auto& [name, values] : arguments) {
    if (name == "number") {
      for (const std::string& text : values) {
        numbers.push_back(parse_number(text).value_or(0));
        if (numbers.back() < 1) return bad_gap_argument("a gap's number is a whole number from 1");
      }
    } else if (name == "all") {
      all = values == std::vector<std::string>{"true"};
    } else if (name != "pipeline") {
      return bad_gap_argument("argument \"" + name + "\" is unknown");
    }
  }
  if (all && arguments.contains("number")) {
    return bad_gap_argument("--all and a number contradict each other");
  }
  if (!all && numbers.empty()) return bad_gap_argument("no gap is selected");
  return numbers;
}

Result<> await_gap_decision(ControlTarget& target, ControlArguments arguments) {
  const std::vector<std::string> words = arguments["decision"];
  const Gap::Decision decision = gap_decision_of(words.size() == 1 ? words.front() : "");
  if (decision == Gap::Decision::none) return bad_gap_argument("the decision is not understood");
  arguments.erase("decision");
  OUTRIDER_TRY(const std::vector<std::int64_t> numbers, gap_numbers_of(arguments));
  OUTRIDER_TRY(GapBook* const book, target.gaps());
  if (book == nullptr) return bad_gap_argument("a pipeline that polls has no gaps");
  for (const std::int64_t number : numbers) book->await_decision(number, decision);
  return {};
}

Result<std::unique_ptr<LetterJob>> accept_gaps(ControlServer& server, Log& log,
                                               const ControlRequest& request, ControlTarget& target,
                                               Now now) {
  OUTRIDER_TRY(const std::vector<std::int64_t> numbers, gap_numbers_of(request.arguments));
  OUTRIDER_TRY(GapBook* const book, target.gaps());
  if (target.health().failure) {
    return fail(ErrorKind::transient,
                "pipeline \"" + target.name() + "\" has failed, and cannot store a checkpoint",
                "remove the cause, run \"outrider restart\", and accept the gap then");
  }
  for (const std::int64_t number : numbers) {
    if (book == nullptr || book->find(number) == nullptr) {
      return bad_gap_argument(
          fmt::format("gap {} is not open: it has ended, or is part of a newer one", number));
    }
  }
  if (book == nullptr) return bad_gap_argument("a pipeline that polls has no gaps");
  std::vector<Gap> gaps = book->gaps();
  std::erase_if(gaps, [&numbers](const Gap& gap) {
    return !numbers.empty() && std::ranges::count(numbers, gap.number) == 0;
  });
  for (Gap& gap : gaps) {
    book->accept(gap.number);
    gap.is_accepted = true;
    log.write(
        LogLevel::warn, "a gap was accepted by an operator",
        {{"pipeline", target.name()},
         {"number", gap.number},
         {"gap", gap_message(gap)},
         request.peer.empty() ? LogField("uid", request.uid) : LogField("peer", request.peer)});
  }
  return std::make_unique<AcceptGapsJob>(server, request.session, target, std::move(gaps), now);
}

}  // namespace outrider
