#include "commands/init/init_notice.h"

#include <fmt/core.h>

#include <algorithm>

#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

constexpr std::size_t kNoticeWidth = 96;

class Notice {
 public:
  explicit Notice(std::string_view prefix) : prefix_(prefix) {}

  /// Appends a wrapped paragraph to the notice, with `topic` and a colon as its label.
  void say(std::string_view topic, std::string_view words) {
    text_ += '\n';
    wrap(fmt::format("{}: {}", topic, words));
  }

  /// Adds the advice's problem, if any, and the SQL that fixes it. `action` tells the user where
  /// and when to run that SQL.
  void advise(std::string_view topic, const NeighbourAdvice& advice, std::string_view action) {
    if (advice.problem.empty()) return;
    say(topic, fmt::format("{}. {}:", advice.problem, action));
    for (const std::string& statement : advice.sql) line("    " + statement + ";");
    wrap(fmt::format("Note: {}.", advice.note));
  }

  const std::string& text() const { return text_; }

 private:
  void line(std::string_view words) { text_ += prefix_ + as_comment_text(words) + "\n"; }

  void wrap(std::string_view words) {
    while (words.size() > kNoticeWidth) {
      const std::size_t blank = words.rfind(' ', kNoticeWidth);
      if (blank == std::string_view::npos) break;
      line(words.substr(0, blank));
      words.remove_prefix(blank + 1);
    }
    line(words);
  }

  const std::string prefix_;
  std::string text_;
};

void tell_of_indexes(const std::vector<InitStatement>& adding, Notice& notice) {
  const auto is_concurrent = [](const InitStatement& each) {
    return each.part == InitPart::index && each.alone;
  };
  if (std::ranges::none_of(adding, is_concurrent)) return;
  notice.say("Indexes",
             "missing ones are built concurrently, so inserts go on. Each build waits for the "
             "transactions that are open in this database. If you interrupt it, run init again.");
}

}  // namespace

std::string init_notice(std::string_view prefix, const Neighbours* neighbours,
                        const PipelineConfig& pipeline, const std::vector<InitStatement>& adding) {
  Notice notice(prefix);
  if (neighbours != nullptr) {
    notice.advise("Subscribers", subscriber_advice(*neighbours, pipeline),
                  "Before the first event is written or the relay starts, run on each subscriber");
    notice.advise("Replica identity", replica_identity_advice(*neighbours), "Run in this database");
    notice.advise(
        "Backups", backup_advice(*neighbours, true),
        "After init, run in this database, and likewise for any other role that dumps it");
  } else if (std::ranges::any_of(adding, [](const auto& each) { return !each.tables.empty(); })) {
    notice.say(
        "Subscribers and backups",
        "new tables can stop the subscribers of a publication of all tables, and pg_dump "
        "for a role that may not read them. With --dsn, init looks and prints the remedies.");
  }
  tell_of_indexes(adding, notice);
  if (std::ranges::count(adding, InitPart::all_tables, &InitStatement::part) > 0) {
    notice.say("All tables",
               "no migration has to alter this publication, or may, and none waits for it. Only a "
               "superuser can create it. The inserts into every other table of this database reach "
               "the relay, which discards them. A bulk job that inserts more than "
               "source.streaming_bytes_max suspends streaming, and events then wait while the "
               "server decodes it. Updates and deletes are not published and need no replica "
               "identity.");
  }
  if (std::ranges::count(adding, InitPart::event_trigger, &InitStatement::part) > 0) {
    notice.say("Event trigger",
               "it runs as its owner after DDL statements in this database, and returns at once "
               "unless the command touched an outbox. --no-event-trigger leaves it out.");
    notice.say("Restores", fmt::format("{}.", kRestoreAdvice));
  }
  return notice.text();
}

std::string receipts_notice(std::string_view prefix, const ReceiptPlan& plan) {
  Notice notice(prefix);
  if (!plan.left_out.empty()) {
    notice.say("No receipts", plan.left_out +
                                  ". Events are sent all the same, but a row that the stream has "
                                  "missed is not found.");
  }
  if (plan.registers && !plan.is_registered) {
    notice.say("Receipts",
               "from its next start the relay records which rows it has sent, so that a missed row "
               "is found and never cleaned up. For that its role gets SELECT on the outbox and "
               "writes three tables in schema outrider. It costs 8 bytes an event and about 160 "
               "for each second that has events, a small transaction for each 100 events or each "
               "second (every ten seconds when idle), and reads of the recent rows. "
               "delivery.receipts: off leaves them out.");
  }
  if (!plan.table_advice.empty()) {
    notice.advise("Your table",
                  {"init does not alter it, and receipts work without this. An index on the time "
                   "spares them reading the whole table, and an order column records the order of "
                   "insertion",
                   plan.table_advice,
                   "adding a column rewrites the table and blocks its writers meanwhile. A table "
                   "whose rows are deleted at once needs neither"},
                  "If you want them, run this, and likewise for any other outbox table");
  }
  return notice.text();
}

std::string plugin_notice(std::string_view prefix, const SourceConfig& source,
                          const std::string& reason) {
  if (source.plugin != PluginChoice::automatic || source.mode != SourceMode::wal) return {};
  const std::string words = fmt::format(
      "Slot {} gets wal2json, because pgoutput cannot serve: {}. With wal2json a bulk job on any "
      "table of this database holds all events back while the server decodes that job from disk; "
      "none is lost. To change the plugin later, {}.",
      source.slot, reason, kChangePluginHint);
  Notice notice(prefix);
  notice.say("Plugin", words);
  return notice.text();
}

std::string init_reminder(const Neighbours& before, const Neighbours& after,
                          const PipelineConfig& pipeline) {
  Notice notice("");
  NeighbourAdvice subscribers = subscriber_advice(after, pipeline);
  // If init created partitions, print the SQL for logical replication subscribers again: the SQL
  // printed before init ran could not include the new partitions.
  if (after.publishes_partitions && after.subscriber_sql.size() > before.subscriber_sql.size()) {
    notice.advise("Subscribers", subscribers, "With the new partitions, run on each subscriber");
  } else if (!subscribers.problem.empty()) {
    notice.say("Do not forget", "the subscribers' tables, as printed above.");
  }
  const NeighbourAdvice backups = backup_advice(after, false);
  if (after.unreadable.size() > before.unreadable.size() + before.unreadable_new.size()) {
    notice.advise("Backups", backups, "With all that is there now, run in this database");
  } else if (!backups.problem.empty()) {
    notice.say("Do not forget", "the grant or the flags for pg_dump, as printed above.");
  }
  return notice.text();
}

}  // namespace outrider
