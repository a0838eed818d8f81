#include "service/admin/republish_job.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/parse_number.h"

namespace outrider {
namespace {

constexpr std::size_t kIdsMax = 1'000;
constexpr std::chrono::milliseconds kAuditAgeMax = std::chrono::days(365);

void write_search(JsonWriter& json, const SearchReport& search) {
  json.name("search").open_object().name("compared").number(search.compared);
  json.name("at_server").boolean(search.is_at_server).name("missing").open_array();
  for (const auto& [table, spans] : search.missing) {
    for (const SecondSpan& span : spans) {
      json.open_object().name("table").text(table);
      json.name("first").number(span.first).name("last").number(span.last).close_object();
    }
  }
  json.close_array().close_object();
}

class RepublishJob final : public LetterJob {
 public:
  RepublishJob(ControlServer& server, std::uint64_t session, std::unique_ptr<Republish> republish,
               bool dry_run, Now now)
      : LetterJob(server, session, now), republish_(std::move(republish)), dry_run_(dry_run) {}

  bool step(bool, Now now) override {
    republish_->turn(now);
    const RepublishProgress progress = republish_->progress();
    if (progress.done) {
      finish(progress);
      return true;
    }
    tell_progress(now, [&](JsonWriter& json) {
      fill(json, progress);
      if (progress.waiting) {
        json.name("waiting").text(in_plain_words(*progress.waiting));
      }
    });
    return false;
  }

  MonoTime deadline() const override {
    return std::min(republish_->deadline().value_or(MonoTime::max()), LetterJob::deadline());
  }

 private:
  /// An outage is told without the library's text.
  static std::string in_plain_words(const Error& waiting) {
    if (waiting.summary.empty()) return describe(waiting);
    return waiting.summary + (waiting.hint.empty() ? "" : ". To do: " + waiting.hint);
  }

  void fill(JsonWriter& json, const RepublishProgress& progress) const {
    json.name("matched");
    progress.matched ? json.number(*progress.matched) : json.null();
    if (progress.search) write_search(json, *progress.search);
    if (dry_run_) {
      json.name("dry_run").boolean(true);
      return;
    }
    json.name("sent").number(progress.sent).name("delivered").number(progress.delivered);
    json.name("refused").number(progress.refused);
    if (progress.held > 0) json.name("held").number(progress.held);
    if (progress.parked > 0) json.name("parked").number(progress.parked);
  }

  void finish(const RepublishProgress& progress) {
    if (progress.error) {
      Error error = *progress.error;
      if (progress.sent > 0) {
        error.message +=
            "; " + std::to_string(progress.delivered) + " rows had been delivered by then";
      }
      fail_with(error);
      return;
    }
    finish_with([&](JsonWriter& json) { fill(json, progress); });
  }

  const std::unique_ptr<Republish> republish_;
  const bool dry_run_;
};

tl::unexpected<Error> refused(std::string what) {
  return fail(ErrorKind::configuration, std::move(what), "see outrider republish --help");
}

}  // namespace

Result<RepublishOrder> republish_order_of(const ControlArguments& arguments) {
  RepublishOrder order;
  const std::map<std::string_view, std::string*> texts = {{"where", &order.where},
                                                          {"since", &order.since},
                                                          {"until", &order.until},
                                                          {"time_column", &order.time_column},
                                                          {"table", &order.table}};
  for (const auto& [name, values] : arguments) {
    if (name == "pipeline") {
      continue;  // Was judged first.
    }
    if (name == "id") {
      if (values.empty() || values.size() > kIdsMax) {
        return refused("give 1 to " + std::to_string(kIdsMax) + " ids");
      }
      order.ids = values;
      continue;
    }
    if (values.size() != 1 || values.front().empty()) {
      return refused("argument \"" + name + "\" needs one value");
    }
    if (const auto text = texts.find(name); text != texts.end()) {
      *text->second = values.front();
    } else if (name == "missing") {
      order.missing = values.front() == "true";
    } else if (name == "are_missed") {
      order.are_missed = values.front() == "true";
    } else if (name == "audit_age_max_ms") {
      const std::chrono::milliseconds age(parse_number(values.front()).value_or(-1));
      if (age.count() < 0 || age > kAuditAgeMax) {
        return refused("argument \"" + name + "\" needs a number of milliseconds, up to a year");
      }
      order.audit_age_max = age;
    } else if (name == "dry_run") {
      order.dry_run = values.front() == "true";
    } else {
      return refused("argument \"" + name + "\" is unknown");
    }
  }
  if (order.where.empty() && order.ids.empty() && order.since.empty() && order.until.empty() &&
      !order.missing) {
    return fail(ErrorKind::configuration, "no rows are selected",
                "give --id, --since, --until or --where; --where true selects all rows, and "
                "--missing those without a receipt");
  }
  return order;
}

std::unique_ptr<LetterJob> make_republish_job(ControlServer& server, std::uint64_t session,
                                              std::unique_ptr<Republish> republish, bool dry_run,
                                              Now now) {
  return std::make_unique<RepublishJob>(server, session, std::move(republish), dry_run, now);
}

}  // namespace outrider
