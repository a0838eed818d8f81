// ConnectorSource: a Debezium connector's file in place of a configuration (--debezium).
//
// Gives LoadRequest the function that makes YAML of the file, and keeps what the last import said
// about each key. Tables are looked up in the database once for each object, so that rereading the
// file never waits. Thread: one at a time.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/load.h"
#include "formats/debezium/connector_import.h"
#include "service/observe/log.h"

namespace outrider {

struct ConnectorFlags {
  std::string path;
  std::string bootstrap_servers;
  std::vector<std::string> tables;
  bool needs_kafka = true;  ///< False: the command looks at the database only.
  bool makes_tables = false;
};

class ConnectorSource {
 public:
  explicit ConnectorSource(const ConnectorFlags& flags);

  /// Lets the request read the connector's file. This object has to outlive it.
  void add_to(LoadRequest& request);

  /// The same, with the tables found so far, for a request that may outlive this object and be used
  /// on several threads.
  void copy_to(LoadRequest& request) const;

  /// errors.tolerance=all needs a table that Debezium's users do not have. Where it is missing,
  /// lets the request stop at a bad row instead, and adds a notice. Blocks.
  void do_without_dead_letter_table(LoadRequest& request);

  /// The last import. Printed with one line a key; logged as counts and what needs a look, with
  /// the rest at debug level.
  void print_keys() const;
  void log_keys(Log& log) const;
  std::vector<std::string> warnings() const;
  const ConnectorImport& last() const { return last_; }

 private:
  Result<std::string> translate(const std::string& text, const LoadRequest& request);

  std::string path_;
  ImportRequest import_;
  ConnectorImport last_;
  std::optional<Result<std::vector<FoundTable>>> found_tables_;
  std::optional<bool> has_slot_;
  std::vector<std::string> own_notices_;
};

}  // namespace outrider
