#include "commands/inbox/inbox_gaps.h"

#include <fmt/format.h>

#include <cstdio>
#include <set>
#include <string>

#include "commands/shared/terminal/report_error.h"
#include "commands/shared/terminal/shown_text.h"

namespace outrider {
namespace {

constexpr std::size_t kInboxGapNameBytesMax = 300;

constexpr const char* kInboxGapSteps =
    "EVENTS MAY BE MISSING: these records left Kafka before their work was in this database.\n"
    "Have the relay send that time's rows again with outrider republish. The consumer skips the\n"
    "events that it knows, and gets the others after later events of their keys. Then, or if you\n"
    "do without them, run outrider inbox accept NUMBER with the same --dsn.\n";

std::string inbox_gap_line(const QueryResult& gaps, std::size_t row) {
  const auto name = [&](const char* column) {
    return shown_start(gaps.text(row, column), kInboxGapNameBytesMax);
  };
  const std::string first = gaps.text(row, "first_offset");
  const std::string what =
      gaps.value(row, "last_offset")
          ? fmt::format("offsets {} to {} have expired", first, gaps.text(row, "last_offset"))
          : fmt::format("the topic was made anew or cut back, so all from offset {} is gone",
                        first);
  const std::string since = gaps.value(row, "last_record_at")
                                ? "; the last record before it is of " + name("last_record_at")
                                : "";
  return fmt::format("gap {} of {} in {}/{}: {}\n  found at {}{}", name("number"), name("consumer"),
                     name("topic"), name("partition"), what, name("found_at"), since);
}

}  // namespace

Result<int> list_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection) {
  OUTRIDER_TRY(const QueryResult gaps, inbox.open_gaps(selection));
  for (std::size_t row = 0; row < gaps.rows.size(); ++row) {
    std::puts(inbox_gap_line(gaps, row).c_str());
  }
  std::fputs(gaps.rows.empty() ? "no open gaps\n" : kInboxGapSteps, stdout);
  return gaps.rows.empty() ? kExitOk : kExitDecision;
}

Result<int> accept_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection) {
  OUTRIDER_TRY(const QueryResult accepted, inbox.accept_gaps(selection));
  std::set<std::int64_t> unknown = selection.numbers;
  for (std::size_t row = 0; row < accepted.rows.size(); ++row) {
    std::puts(("accepted gap " + accepted.text(row, "number")).c_str());
    unknown.erase(accepted.number(row, "number").value_or(0));
  }
  if (unknown.empty()) return kExitOk;
  std::fflush(stdout);
  (void)report_error({ErrorKind::configuration,
                      "no open gap has number " + letter_numbers_text(unknown),
                      "it may have been accepted before; see outrider inbox gaps",
                      {}});
  return kExitUsage;
}

void mention_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection) {
  InboxSelection of_consumer;
  of_consumer.consumer = selection.consumer;
  const Result<QueryResult> gaps = inbox.open_gaps(of_consumer);
  if (gaps && !gaps->rows.empty()) std::puts("EVENTS MAY BE MISSING: see outrider inbox gaps");
}

}  // namespace outrider
