// Report: prints one pipeline's findings as they come, then its summary, as text or JSON lines.
//
// Keeps only counts, from which the exit code follows. Writes to standard output; never prints a
// key, payload or header. The format is in docs/reference/control-protocol.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/exit_code.h"
#include "commands/verify/resender.h"
#include "commands/verify/verdict.h"

namespace outrider::verify {

struct Finding {
  Verdict verdict;
  std::string_view event_id;
  std::string_view table;
  std::string_view topic;  ///< The row's topic; empty if the row cannot be mapped to a record.
  Mismatch mismatch;
  bool known_published = false;
};

struct Totals {
  std::uint64_t rows = 0;
  std::uint64_t skipped = 0;
  std::uint64_t delivered = 0;
  std::uint64_t spilled_bytes = 0;
  ResendCounts resent;
};

/// Whether the rows are compared with the receipts, and not with the broker's records.
inline bool reads_receipts(const PipelineConfig& config, const Options& options) {
  return options.receipts || !capabilities_of(config.sink()).verifiable;
}

class Report {
 public:
  /// Text output lists at most this many events per status and reason; JSON lists all.
  static constexpr std::uint64_t kListedMax = 50;

  Report(const PipelineConfig& config, const Options& options)
      : config_(config), options_(options) {}

  void add(const Finding& finding);
  void add_unchecked(const std::string& table, const Error& why);
  void print_summary(const Totals& totals) const;
  /// Prints the error to standard error, and also as a line of the JSON output.
  ExitCode print_error(Error error) const;
  ExitCode exit_code(const ResendCounts& resent) const;

 private:
  std::uint64_t count(Status status) const;
  std::string json_summary(const Totals& totals) const;
  std::string text_summary(const Totals& totals) const;

  const PipelineConfig& config_;
  const Options& options_;
  std::map<Verdict, std::uint64_t> counts_;
  std::uint64_t unchecked_tables_ = 0;
  /// Counts the rows that may never have been sent: verify cannot tell why Kafka has no record of
  /// them, and nothing else shows that they were published.
  std::uint64_t perhaps_never_sent_ = 0;
};

}  // namespace outrider::verify
