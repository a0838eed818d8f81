// The import of a Debezium connector's configuration: the equivalent native configuration, as YAML.
//
// Each key of the file ends in one of four bins (honoured, mapped, ignored, rejected), and says to
// what or why; the rules are one table (connector_keys.h), from which docs/reference/debezium.md
// is made too. The YAML is all there is to it: `outrider run --debezium` loads it like a file of
// its own, so both ways behave alike. Pure but for the functions in the request. Errors are of
// kind `configuration`: text that is no connector's configuration. Secrets are in `yaml` as they
// stand in the file, and in `shown_yaml` never.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "formats/debezium/name_adjustment.h"

namespace outrider {

/// How every imported configuration begins.
inline constexpr char kImportedHead[] = "version: 1\n";

enum class KeyBin : std::uint8_t {
  honoured,  ///< Means the same here.
  mapped,    ///< Has an equivalent under another name.
  ignored,   ///< Is not needed here; ImportedKey::matters where somebody may miss it.
  rejected,  ///< Asks for something that is not done: the relay does not start.
};

const char* to_string(KeyBin bin);

struct ImportedKey {
  std::string key;
  KeyBin bin = KeyBin::ignored;
  std::string note;      ///< To what, or why. Never a value.
  bool matters = false;  ///< Somebody may miss what is not done of it.
  /// What to do about a rejected key that nobody can just remove.
  std::string_view advice = {};
};

/// What the database is asked to learn which tables are captured.
struct TableSearch {
  SecretText dsn;
  std::vector<std::string> columns;  ///< What a table needs to be an outbox.
  NameAdjustment names = NameAdjustment::none;  ///< By which a column may get one of these names.
  std::string slot = {};
  std::string publication = {};
};

/// A table of the database.
struct FoundTable {
  QualifiedName name;
  std::vector<QualifiedName> ancestors;  ///< Of a partition: the partitioned tables above it.
  bool has_columns = true;               ///< Those of the search.
  bool is_unpublished = false;           ///< The slot is read with a publication that lacks it.
  bool lacks_one_column = false;         ///< It has all the other columns of the search.
};

struct ImportRequest {
  bool needs_kafka = true;          ///< False: only the database matters.
  std::string bootstrap_servers;    ///< Where the file names none.
  std::vector<std::string> tables;  ///< The outbox tables, in place of the file's patterns.
  bool makes_tables = false;        ///< A listed table that is missing is about to be made.
  /// Debezium Server reads it.
  std::map<std::string, std::string> environment;
  /// Every table. Without an answer only plain names can be taken.
  std::function<Result<std::vector<FoundTable>>(const TableSearch&)> find_tables;
  /// Whether the database is known to have this slot. Asked only if the answer matters.
  std::function<bool(const SecretText& dsn, const std::string& slot)> has_slot;
  /// For references (${env:…}) where a native option takes none.
  std::function<Result<std::string>(const SecretText&)> resolve;
  /// An array of the text's documents.
  std::function<Result<std::string>(const std::string&)> yaml_as_json;
  /// The least and greatest value of a native option, such as "source.status_interval_ms".
  std::function<std::pair<std::int64_t, std::int64_t>(std::string_view)> range_of;
};

struct ConnectorImport {
  std::vector<ImportedKey> keys;     ///< In the order of the file.
  std::vector<std::string> notices;  ///< What somebody should know before the first start.
  std::string yaml;                  ///< To be loaded, not to be shown.
  std::string shown_yaml;            ///< With comments; a secret of the file is a ${env:…} here.

  /// One error that names every rejected key, or nothing.
  Result<> check() const;
};

/// `text`: a connector's file in any form that docs/reference/debezium.md lists.
Result<ConnectorImport> import_connector(const std::string& text, const ImportRequest& request);

/// The whole of docs/reference/debezium.md; `outrider debezium-docs` prints it.
std::string debezium_markdown();

}  // namespace outrider
