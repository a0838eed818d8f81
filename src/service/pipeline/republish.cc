#include "service/pipeline/republish.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "base/text.h"
#include "base/thread_time.h"
#include "core/relay/relay.h"
#include "core/route/outbox_layout.h"
#include "core/route/record_mapper.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/due_time.h"
#include "postgres/receipts/receipt_table.h"
#include "postgres/snapshot/snapshot_reader.h"
#include "postgres/snapshot/table_source.h"
#include "postgres/snapshot/time_bounds.h"
#include "service/pipeline/dsn_provider.h"
#include "service/pipeline/missing_search.h"
#include "service/pipeline/pipeline.h"
#include "service/pipeline/pipeline_sink.h"
#include "service/pipeline/relay_log.h"
#include "service/pipeline/republish_letters.h"
#include "service/pipeline/resend_notes.h"

namespace outrider {
namespace {

Result<std::vector<std::string>> conditions_of(const PagedTable& table,
                                               const PipelineConfig& config,
                                               const RepublishOrder& order,
                                               const MissingSearch& search) {
  std::vector<std::string> conditions;
  if (order.missing) {
    conditions.push_back(search.condition(table.name));
  }
  if (!order.ids.empty()) {
    OUTRIDER_TRY(const OutboxLayout layout,
                 find_outbox_layout(table.columns, config.outbox, config.route));
    conditions.push_back(quote_always(table.columns[layout.id].name) + " IN (" +
                         join(order.ids, ", ", quote_literal) + ")");
  }
  std::string time = order.time_column;
  if (time.empty()) {
    time = table.description.insertion_time(config.cleanup.time_column);
  }
  if (!order.since.empty() || !order.until.empty()) {
    const ColumnTraits* column = table.description.find(time);
    if (column == nullptr) {
      return fail(ErrorKind::configuration,
                  "table " + quote_table_name(table.name) + " has no column " + time,
                  "name the column that holds the time of insertion with --time-column");
    }
    const TimeBounds range(quote_identifier(time), column->type);
    if (!order.since.empty()) conditions.push_back(range.since(quote_literal(order.since)));
    if (!order.until.empty()) conditions.push_back(range.until(quote_literal(order.until)));
  }
  // The mapper applies the filter too, but the rows are counted by the server.
  if (const auto type = find_type_place(table.columns, config.outbox);
      type && !config.outbox.filter.empty()) {
    conditions.push_back(filter_sql(config.outbox.filter, *type, ""));
  }
  if (const PollingConfig& polling = config.source.polling;
      config.source.mode == SourceMode::polling && !polling.due_column.empty()) {
    conditions.push_back(DueTime::named_in(polling).has_come());
  }
  if (!order.where.empty()) {
    conditions.push_back(order.where);
  }
  return conditions;
}

Result<TableRule> tables_of(const OutboxConfig& outbox, const RepublishOrder& order) {
  OUTRIDER_TRY(TableRule rule, TableRule::create(outbox));
  if (order.table.empty()) return rule;
  OUTRIDER_TRY(const QualifiedName name, parse_table_name(order.table));
  if (!rule.matches(name)) {
    return fail(ErrorKind::configuration,
                fmt::format("{} is no outbox table of this pipeline", quote_table_name(name)),
                "give --table as schema.table, one that outbox.tables names or matches");
  }
  OutboxConfig one;
  one.tables = {quote_table_name(name)};
  return TableRule::create(one);
}

std::optional<Error> unread_tables(const std::map<std::string, Error>& faults) {
  if (faults.empty()) return std::nullopt;
  const auto& [name, fault] = *faults.begin();
  const std::string others =
      faults.size() > 1 ? fmt::format(" and {} more", faults.size() - 1) : "";
  return Error{ErrorKind::configuration,
               fmt::format("all tables were read but {}{}: {}", name, others, fault.message),
               fmt::format("{}; then run the command again with --table {}",
                           fault.hint.empty() ? "correct the table" : fault.hint, shell_word(name)),
               ""};
}

RelayOptions relay_options(const PipelineConfig& config) {
  RelayOptions options;
  options.in_flight_records_max = static_cast<std::uint64_t>(
      std::min(config.limits.records_cap(), Republish::kInFlightRecords));
  options.in_flight_bytes_max =
      static_cast<std::uint64_t>(std::min(config.limits.bytes_cap(), Republish::kInFlightBytes));
  options.shutdown_timeout = std::chrono::milliseconds(config.limits.shutdown_timeout_ms);
  options.confirm = false;
  options.slot.witness = false;
  options.slot.sink = config.sink();
  options.dead_letters.on_poison = OnPoison::dead_letter;
  options.dead_letters.on_topic_error = OnTopicError::stop;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  options.dead_letters.burst = std::numeric_limits<std::int32_t>::max();
  return options;
}

}  // namespace

struct Republish::Parts {
  Parts(Log& log, const Clock& clock, const PipelineConfig& given, const Relay* beside, bool counts)
      : config(given),
        live(beside),
        only_count(counts),
        observer(log, given.name + ", republish", std::string(), given.sink(), clock) {
    config.delivery.guarantee = Delivery::at_least_once;
    config.delivery.witness = false;
    // A keyed sink reports a row's fault only if the policy has a use for it.
    config.dead_letters.on_poison = OnPoison::dead_letter;
  }

  /// Grows whenever a read of the tables has returned.
  std::uint64_t reads() const {
    return (source->ready() ? 1 : 0) +
           (relay ? relay->counters().events + relay->counters().dead_letters : 0);
  }

  Trouble omission() const { return unread.empty() ? search.error() : unread_tables(unread); }

  Trouble database_wait() const {
    const Trouble lock = observer.lock_wait();
    return lock && reads() == reads_at_lock ? lock : observer.source_trouble();
  }

  PipelineConfig config;
  const Relay* const live;
  const bool only_count;
  RelayLog observer;
  MissingSearch search;
  std::unique_ptr<ReceiptTable> receipts;
  std::unique_ptr<TableSource> source;
  std::unique_ptr<PipelineSink> sink;
  std::unique_ptr<SchemaRegistry> registry;
  std::unique_ptr<RecordMapper> mapper;
  std::optional<RepublishLetters> letters;
  std::unique_ptr<SpanTracer> tracer;
  std::unique_ptr<ResendNotes> notes;
  std::unique_ptr<Relay> relay;
  Now now{};
  std::optional<Error> count_error;
  bool counting = false;
  std::map<std::string, Error> unread;  ///< By the name of a match.
  std::uint64_t reads_at_lock = 0;
};

Republish::Republish(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Republish::~Republish() = default;

Result<std::unique_ptr<Republish>> Republish::create(EventLoop& loop, Log& log, const Clock& clock,
                                                     const PipelineConfig& given, Relay* live,
                                                     const RepublishOrder& order,
                                                     std::weak_ptr<Reconciler> reconciler,
                                                     HandlerQueue* handler_queue,
                                                     const SpanTracer::Emit& emit_span) {
  const PipelineConfig config = with_native_columns(given);
  auto parts = std::make_unique<Parts>(log, clock, config, live, order.dry_run);
  OUTRIDER_TRY(TableRule tables, tables_of(config.outbox, order));
  OUTRIDER_TRY(parts->search, MissingSearch::begin(std::move(reconciler), order, clock.now().mono));
  const DsnProvider dsn = dsn_provider(config.source.dsn);
  const auto note_unread = [&unread = parts->unread](const LeftOutTable& table) {
    if (table.fault) unread.insert_or_assign(table.name, *table.fault);
  };
  RelayLog& observer = parts->observer;
  const auto note = [&self = *parts, write = observer.source_notes()](const SourceNote& each) {
    write(each);
    if (each.cause == ErrorCause::lock) self.reads_at_lock = self.reads();
  };
  std::unique_ptr<SnapshotReader> reader = make_snapshot_reader(
      loop, config.source, config.route, dsn, std::move(tables),
      [config, order, &search = parts->search](const PagedTable& table) {
        return conditions_of(table, config, order, search);
      },
      note, note_unread);
  if (!order.dry_run) {
    RowOrder sorted = RowOrder::of(config);
    if (!order.time_column.empty()) sorted.time = order.time_column;
    reader->sort({sorted});
  }
  parts->source =
      std::make_unique<TableSource>(std::move(reader), observer.source_notes(), config.sink());
  if (!order.dry_run) {
    parts->registry = make_schema_registry(given, false);
    OUTRIDER_TRY(parts->mapper, make_mapper(given, clock.now().wall, *parts->registry));
    OUTRIDER_TRY(parts->sink, open_sink(loop, parts->config, observer, handler_queue));
    if (wants_receipts(config)) {
      parts->receipts = std::make_unique<ReceiptTable>(loop, config, dsn, note, nullptr);
    }
    if (emit_span) parts->tracer = std::make_unique<SpanTracer>(config, emit_span);
    RelayPorts ports{*parts->source, parts->sink->events(), parts->sink->checkpoints(),
                     *parts->mapper, observer};
    ports.letter_writer =
        &parts->letters.emplace(loop, parts->config, live, order.missing || order.are_missed,
                                needs_dead_letter_table(given));
    ports.foreign_lanes = &*parts->letters;
    ports.receipts = parts->receipts.get();
    ports.tracer = parts->tracer.get();
    parts->notes = std::make_unique<ResendNotes>(loop, config, note, clock.now().wall);
    ports.journal = &parts->notes->journal();
    parts->relay = std::make_unique<Relay>(relay_options(config), ports);
    parts->letters->set_receipts(parts->relay->receipts());
  }
  return std::unique_ptr<Republish>(new Republish(std::move(parts)));
}

void Republish::turn(Now now) {
  Parts& parts = *parts_;
  parts.now = now;
  if (!parts.search.poll()) {
    return;
  }
  if (parts.only_count) {
    if (!std::exchange(parts.counting, true)) {
      parts.source->open(std::nullopt, now);
    }
    if (Result<> driven = parts.source->drive(now); !driven) {
      parts.count_error = std::move(driven).error();
    }
    return;
  }
  const bool paused = parts.live != nullptr && parts.live->paused_by_operator();
  parts.notes->drive(now);
  paused || parts.notes->is_full() ? parts.relay->pause() : parts.relay->resume();
  parts.relay->note_work(thread_time());
  parts.registry->drive(now.mono);
  parts.relay->turn(now);
  parts.notes->drive(now);
  parts.source->flushed(parts.relay->tracker().flushed_lsn());
  if (parts.source->state() == SourceState::closed) parts.source->drive_closed(now);
  if (parts.source->at_end() && parts.relay->tracker().idle() && !parts.relay->stopping()) {
    parts.relay->receipts().save(Lsn(), SaveMode::exact);
    if (parts.relay->receipts().has_unwritten() || parts.notes->has_unwritten()) return;
    parts.search.rows_were_sent();
    parts.relay->request_stop(now);
  }
}

RepublishProgress Republish::progress() const {
  const Parts& parts = *parts_;
  RepublishProgress progress;
  progress.search = parts.search.report();
  if (!parts.search.is_over()) {
    progress.waiting = transient("the tables are being compared with their receipts");
    progress.error = parts.search.error();
    progress.done = progress.error.has_value();
    return progress;
  }
  if (parts.source->ready()) {
    progress.matched = parts.source->total();
  }
  if (parts.only_count) {
    progress.waiting = parts.database_wait();
    progress.error = parts.count_error;
    progress.done = parts.source->ready() || parts.count_error;
    if (progress.done && !progress.error) progress.error = parts.omission();
    return progress;
  }
  const RelayCounters& counters = parts.relay->counters();
  progress.sent = counters.events + counters.dead_letters;
  progress.delivered = counters.acknowledged;
  progress.parked = parts.letters->parked();
  progress.held = parts.letters->held();
  progress.refused = counters.dead_letters - progress.parked;
  progress.waiting = parts.database_wait();
  if (!progress.waiting) {
    progress.waiting = parts.sink->broker_trouble();
  }
  if (!progress.waiting) {
    progress.waiting = parts.relay->trouble();
  }
  if (!progress.waiting) {
    progress.waiting = parts.letters->trouble();
  }
  if (!progress.waiting && parts.receipts) {
    progress.waiting = parts.receipts->trouble();
  }
  progress.error = parts.relay->stop_error();
  progress.done = parts.relay->phase() == Phase::stopped;
  if (progress.done && !progress.error) progress.error = parts.omission();
  return progress;
}

std::optional<MonoTime> Republish::deadline() const {
  if (!parts_->search.is_over()) {
    return std::nullopt;
  }
  const std::optional<MonoTime> read = parts_->source->deadline();
  if (parts_->only_count) return read;
  return earliest(earliest(read, parts_->notes->deadline()),
                  earliest(parts_->relay->deadline(parts_->now), parts_->registry->deadline()));
}

}  // namespace outrider
