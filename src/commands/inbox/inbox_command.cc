#include "commands/inbox/inbox_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "base/utf8.h"
#include "commands/inbox/inbox_gaps.h"
#include "commands/inbox/inbox_letters.h"
#include "commands/inbox/inbox_text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/terminal/report_error.h"
#include "config/secrets.h"

namespace outrider {
namespace {

/// A table for people ends after so many letters, unless --all is given.
constexpr std::int64_t kInboxShownMax = 100;
constexpr std::size_t kInboxPageSize = 200;
constexpr std::size_t kInboxParkedToldMax = 10;

constexpr const char* kInboxNextSteps =
    "Remove the cause of a failed letter, then run, with the same --dsn:\n"
    "  outrider inbox retry NUMBER     hands it to its handler again\n"
    "  outrider inbox discard NUMBER   deletes it, and its event never takes effect\n";

void say_line(const std::string& line) { std::puts(line.c_str()); }

Result<InboxSelection> inbox_selection_of(InboxVerb verb, const InboxFlags& flags) {
  const auto wrong = [](std::string message, std::string hint) {
    return fail(ErrorKind::configuration, std::move(message), std::move(hint));
  };
  if (flags.dsn.empty()) {
    return wrong("--dsn is empty", "give the connection string of the consumer's database");
  }
  if (!is_utf8(flags.consumer) || !is_utf8(flags.type)) {
    return wrong("--consumer or --type is not UTF-8", "give it as outrider inbox list shows it");
  }
  InboxSelection selection{
      .numbers = {}, .consumer = flags.consumer, .type = flags.type, .state = flags.state};
  for (const std::string& word : flags.numbers) {
    const std::optional<std::int64_t> number = parse_number(word);
    // The word is not repeated, because it may be part of a connection string that lost its quotes.
    if (verb == InboxVerb::accept && (!number || *number < 1)) {
      return wrong("a gap's number is a whole number from 1 on",
                   "outrider inbox gaps shows the numbers; put a connection string in quotes");
    }
    if (!number || *number < 1) {
      return wrong("a dead letter's number is a whole number from 1 on",
                   "outrider inbox list shows the numbers; put a connection string in quotes");
    }
    selection.numbers.insert(*number);
  }
  if (verb == InboxVerb::list || verb == InboxVerb::gaps) return selection;
  if (!selection.numbers.empty()) {
    if (flags.all) return wrong("--all and a number contradict each other", "give one of the two");
    return selection;
  }
  if (!flags.all && flags.consumer.empty() && flags.type.empty() && flags.state.empty()) {
    return wrong("no dead letters are selected",
                 "give their numbers, a filter such as --consumer or --type, or --all");
  }
  // Parked and due letters are healthy events, as far as anybody knows.
  if (selection.state.empty()) selection.state = "failed";
  return selection;
}

/// Returns the exit code.
int report_unknown_letters(const std::set<std::int64_t>& numbers) {
  if (numbers.empty()) return kExitOk;
  std::fflush(stdout);
  (void)report_error({ErrorKind::configuration,
                      "no matching dead letter has number " + letter_numbers_text(numbers),
                      "it may have taken effect or been discarded; see outrider inbox list",
                      {}});
  return kExitUsage;
}

struct InboxListing {
  std::int64_t shown = 0;
  bool has_more = false;
  std::map<std::string, std::int64_t> states;  ///< How many of the shown letters have each.
  std::set<std::int64_t> unknown;
};

Result<InboxListing> print_inbox_letters(InboxLetters& letters, InboxSelection selection,
                                         bool as_json, bool whole) {
  InboxListing listing{.states = {}, .unknown = selection.numbers};
  while (true) {
    OUTRIDER_TRY(const QueryResult page, letters.page(selection, kInboxPageSize));
    for (std::size_t row = 0; row < page.rows.size(); ++row) {
      listing.has_more = !whole && listing.shown == kInboxShownMax;
      if (listing.has_more) return listing;
      if (listing.shown++ == 0 && !as_json) say_line(inbox_table_head());
      say_line(as_json ? inbox_json_line(page, row) : inbox_table_line(page, row));
      selection.after = page.number(row, "number").value_or(selection.last);
      listing.unknown.erase(selection.after);
      ++listing.states[page.text(row, "state")];
    }
    if (std::fflush(stdout) != 0) {
      return fail(ErrorKind::fatal, "cannot write the list", "check where the output goes");
    }
    if (page.rows.size() < kInboxPageSize) return listing;
  }
}

/// "2 dead letters" if all have failed, and else such as "3 letters: 2 failed, 1 parked".
std::string inbox_listing_words(const InboxListing& listing) {
  std::vector<std::string> parts;
  bool all_failed = true;
  for (const auto& [state, count] : listing.states) {
    parts.push_back(fmt::format("{} {}", count, state));
    all_failed = all_failed && state == "failed";
  }
  if (all_failed) return inbox_letters_words(listing.shown);
  return fmt::format("{} letter{}: {}", listing.shown, listing.shown == 1 ? "" : "s",
                     join(parts, ", "));
}

void advise_on_inbox_letters(const InboxListing& listing) {
  if (listing.states.contains("failed")) std::fputs(kInboxNextSteps, stdout);
  if (listing.states.contains("parked")) {
    say_line("A parked letter follows by itself, once the earlier letters of its key have gone.");
  }
  if (listing.states.contains("due")) {
    say_line("A due letter waits for its next try. If it stays due, see that its consumer runs.");
  }
}

Result<int> list_inbox(InboxLetters& letters, const InboxSelection& selection,
                       const InboxFlags& flags) {
  const bool whole = flags.json || flags.all || flags.dry_run || !selection.numbers.empty();
  OUTRIDER_TRY(const InboxListing listing,
               print_inbox_letters(letters, selection, flags.json, whole));
  if (flags.json) return report_unknown_letters(listing.unknown);
  if (flags.dry_run) {
    say_line(inbox_listing_words(listing) + ", nothing was changed (--dry-run)");
    return report_unknown_letters(listing.unknown);
  }
  if (listing.has_more) {
    say_line(
        fmt::format("These are the oldest {}, and there are more. --all lists them; --state "
                    "failed, --consumer and --type\nnarrow the list.",
                    listing.shown));
  } else {
    say_line(listing.shown == 0 ? "no dead letters found" : inbox_listing_words(listing));
  }
  advise_on_inbox_letters(listing);
  mention_inbox_gaps(letters, selection);
  return report_unknown_letters(listing.unknown);
}

/// Tells which of the letters that the flags name still wait for another one.
Result<> tell_parked_inbox_letters(InboxLetters& letters, InboxSelection selection) {
  selection.state = "parked";
  OUTRIDER_TRY(const QueryResult page, letters.page(selection, kInboxParkedToldMax + 1));
  for (std::size_t row = 0; row < page.rows.size(); ++row) {
    say_line(row == kInboxParkedToldMax
                 ? "outrider inbox list --state parked shows the others that are parked."
                 : fmt::format("Letter {} is parked: its turn comes after letter {}, of the same "
                               "key, has taken effect or is discarded.",
                               page.text(row, "number"), page.text(row, "waits_for")));
  }
  return {};
}

Result<int> retry_inbox(InboxLetters& letters, const InboxSelection& selection,
                        const InboxFlags& flags) {
  OUTRIDER_TRY(const InboxChanged changed, letters.change(InboxChange::retry, selection));
  if (flags.json) {
    say_line(fmt::format(R"({{"queued":{}}})", changed.count));
    return report_unknown_letters(changed.unknown);
  }
  say_line("queued " + inbox_letters_words(changed.count) + " for a retry");
  if (changed.count > 0) {
    say_line(
        "A running inbox takes a letter up within seconds, and a stopped one at its next start. "
        "The letter\nleaves outrider inbox list when its event has taken effect, or shows there as "
        "failed again.");
  }
  OUTRIDER_TRY(tell_parked_inbox_letters(letters, selection));
  return report_unknown_letters(changed.unknown);
}

/// Asks a person, and again if more letters have failed meanwhile. Letters that are stored after
/// the first question are taken out of `selection`.
Result<> confirm_inbox_discard(InboxLetters& letters, InboxTally tally, InboxSelection& selection) {
  selection.last = tally.last;
  for (std::int64_t agreed_to = 0; tally.selected > agreed_to;) {
    agreed_to = tally.selected;
    std::fprintf(stderr, "This deletes %s in state %s. Their events then never take effect.\n",
                 inbox_letters_words(agreed_to).c_str(), selection.state.c_str());
    if (!agreed(stderr)) {
      return fail(ErrorKind::configuration, "nothing was discarded",
                  "--dry-run lists them, and --yes skips the question");
    }
    OUTRIDER_TRY(tally, letters.tally(selection));
  }
  return {};
}

Result<int> discard_inbox(InboxLetters& letters, InboxSelection selection,
                          const InboxFlags& flags) {
  InboxTally tally;
  if (selection.numbers.empty()) {
    OUTRIDER_TRY(tally, letters.tally(selection));
    if (!flags.yes && isatty(STDIN_FILENO) != 0 && isatty(STDERR_FILENO) != 0) {
      OUTRIDER_TRY(confirm_inbox_discard(letters, tally, selection));
    }
  }
  OUTRIDER_TRY(const InboxChanged changed, letters.change(InboxChange::discard, selection));
  say_line(flags.json ? fmt::format(R"({{"discarded":{}}})", changed.count)
                      : "discarded " + inbox_letters_words(changed.count));
  if (!flags.json && flags.state.empty() && tally.passed_over > 0) {
    say_line(fmt::format(
        "Kept {} letter(s) in state parked or due, which a running inbox tries in their "
        "turn.\nTo discard such letters, give their numbers or --state.",
        tally.passed_over));
  }
  return report_unknown_letters(changed.unknown);
}

Result<int> run_inbox_verb(InboxVerb verb, const InboxSelection& selection,
                           const InboxFlags& flags) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(SecretText{flags.dsn}));
  OUTRIDER_TRY(const auto session, open_admin_session(conninfo, "outrider_inbox_command", "--dsn"));
  // Ctrl-C has to work too while a pager holds up the output.
  unblock_signals();
  InboxLetters letters(*session);
  if (verb == InboxVerb::gaps) return list_inbox_gaps(letters, selection);
  if (verb == InboxVerb::accept) return accept_inbox_gaps(letters, selection);
  if (verb == InboxVerb::list || flags.dry_run) return list_inbox(letters, selection, flags);
  if (verb == InboxVerb::retry) return retry_inbox(letters, selection, flags);
  return discard_inbox(letters, selection, flags);
}

}  // namespace

int inbox_command(InboxVerb verb, const InboxFlags& flags) {
  const Result<InboxSelection> selection = inbox_selection_of(verb, flags);
  if (!selection) {
    (void)report_error(selection.error());
    return kExitUsage;
  }
  const Result<int> code = run_inbox_verb(verb, *selection, flags);
  return code ? *code : report_error(code.error());
}

}  // namespace outrider
