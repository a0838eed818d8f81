// The one table of options: parser, --help, printing and docs/reference/configuration.md all come
// from it.
//
// A row knows its path in the file, its rule, its help and how to reach its field in a Config;
// type and default follow from the field itself. Adding an option is one row here and one field in
// config.h. Sections exist where a row's path has them; the section list only adds their prose.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "config/config.h"

namespace outrider {

/// Bounds that many rows share.
inline constexpr std::int64_t kHourMs = 3'600'000;
inline constexpr std::int64_t kGiB = 1024LL * 1024 * 1024;

/// What a row is applied to. `pipeline` is set for paths under "pipelines[]".
struct Scope {
  Config* config = nullptr;
  PipelineConfig* pipeline = nullptr;
};

using Field = std::variant<std::string*, SecretText*, std::int64_t*, bool*, std::uint8_t*,
                           std::vector<std::string>*, std::vector<HeaderColumn>*,
                           std::map<std::string, std::string>*, std::map<std::string, SecretText>*>;

/// A member as a field. An enum is the number of its enumerator, counted from 0, in the order of
/// the row's words. The one alias that a pointer to another type may have is a byte, hence the
/// underlying type.
template <typename Member>
Field field_of(Member& member) {
  if constexpr (std::is_enum_v<Member>) {
    static_assert(std::is_same_v<std::underlying_type_t<Member>, std::uint8_t>);
    return reinterpret_cast<std::uint8_t*>(&member);
  } else {
    return &member;
  }
}

/// `path` and `field` of a row whose path is that of its member in Config or in PipelineConfig.
#define PROCESS_OPTION(path) #path, [](Scope s) { return field_of(s.config->path); }
#define PIPELINE_OPTION(path) \
  "pipelines[]." #path, [](Scope s) { return field_of(s.pipeline->path); }
/// `written` of a rule, by the path of that member in PipelineConfig.
#define WRITTEN_FLAG(path) [](PipelineConfig& p) -> bool& { return p.path; }

struct OptionRule {
  std::int64_t min = 0;  ///< Of integers.
  std::int64_t max = std::numeric_limits<std::int64_t>::max();
  std::vector<std::string_view> words = {};  ///< Of an enum, in the order of its enumerators.
  bool required = false;                     ///< Has no default.
  bool may_be_empty = false;                 ///< The empty text (list) means something.
  bool file_only = false;                    ///< Not from environment or flags.
  /// Text option that, when set, leaves this one without effect; both written is an error.
  std::string_view excluded_by = {};
  bool native_router = false;  ///< Read by route.router: native only.
  /// The option is outside the sinks' sections, but only sinks with this capability read it.
  bool SinkCapabilities::*needs = nullptr;
  bool checkpoint_table = false;  ///< Read only by sinks that use the checkpoint table.
  bool reloads = false;           ///< A reload applies it without stopping anything.
  bool automatic = false;      ///< An integer that may be "auto", which is kAutomatic.
  bool conninfo = false;       ///< Holds a libpq conninfo, whose passwords are masked in print.
  bool hidden = false;         ///< A secret as a whole: unless it is references, print masks it.
  bool commas = false;         ///< A text of several with commas, which may be written as a list.
  bool has_placeholders = false;  ///< ${NAME} may be its own syntax (expansion.h).
  bool advanced = false;          ///< Few need it, so help and manual list it apart.
  /// For an option whose default, once written, means more than leaving it out: the field that
  /// records whether it was written.
  bool& (*written)(PipelineConfig&) = nullptr;
  /// For an option whose default follows from other options: sets it, unless it is written.
  void (*imply)(PipelineConfig&) = nullptr;
};

struct Option {
  std::string_view path;  ///< "pipelines[].source.slot"
  Field (*field)(Scope);
  std::string_view help;  ///< One or two sentences.
  OptionRule rule;

  /// Its field in a configuration of defaults, which all callers share and none may write.
  Field default_field() const;
  /// Whether the option that `rule.excluded_by` names is set.
  bool is_excluded(Scope scope) const;
  /// "pipelines[].source"; empty for the top level.
  std::string_view section() const;
  /// "slot"
  std::string_view key() const;
  /// The sink in whose section it stands.
  std::optional<SinkKind> sink() const;
  /// A pipeline with that sink reads it.
  bool applies_to(SinkKind kind) const;
  bool in_pipeline() const { return path.starts_with("pipelines[]."); }
  /// "pipelines[2].source.slot"
  std::string concrete_path(std::size_t pipeline) const;
};

/// What is wrong with an option's value.
struct OptionFault {
  std::string path;
  std::string what;
};

struct Section {
  std::string_view path;
  std::string_view prose;
};

const std::vector<Option>& options();
/// The row of that path ("pipelines[].source.slot"), or null.
const Option* find_option(std::string_view path);
const std::vector<Section>& sections();

bool is_list(const Field& field);
bool is_map(const Field& field);

}  // namespace outrider
