#include <algorithm>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/text.h"
#include "config/expansion.h"
#include "config/load.h"
#include "config/options.h"
#include "config/secrets.h"
#include "config/values.h"

namespace outrider {
namespace {

constexpr std::size_t kPipelineIndent = 4;

using Texts = std::vector<std::string_view>;

Texts split_dots(std::string_view path) { return path.empty() ? Texts{} : split_at(path, '.'); }

std::string entry_value(const Option& option, const std::string& key, const std::string& value) {
  return is_secret_property(key) ? value : escape_references(option, value);
}

std::string entry_value(const Option& option, const std::string& key, const SecretText& value) {
  bool hide = (option.rule.hidden || is_secret_property(key)) && !value.empty() &&
              !only_references(value.raw);
  return hide ? std::string(kMask) : value.raw;
}

std::string shown_value(const Option& option, const Field& field, const Origin& origin) {
  if (origin.kind == OriginKind::by_default &&
      value_text(option, field) == value_text(option, option.default_field())) {
    return value_text(option, field);  // A default is no secret.
  }
  auto* const* secret = std::get_if<SecretText*>(&field);
  if (secret != nullptr && option.rule.conninfo) {
    return yaml_quoted(mask_conninfo((*secret)->raw));
  }
  if (secret != nullptr && option.rule.hidden && !(*secret)->empty() &&
      !only_references((*secret)->raw)) {
    return yaml_quoted(kMask);
  }
  return value_text(option, field);
}

class Printer {
 public:
  explicit Printer(const LoadedConfig& loaded) : loaded_(loaded), config_(loaded.config) {}

  std::string print() {
    std::string out = rows({}, 0, 0);
    out += "pipelines:\n";
    for (std::size_t i = 0; i < config_.pipelines.size(); ++i) {
      std::string item = rows(&config_.pipelines[i], i, kPipelineIndent);
      out += item.replace(0, kPipelineIndent, "  - ");
    }
    return out;
  }

 private:
  // All rows of the process, or of one pipeline; a heading wherever the section changes.
  std::string rows(PipelineConfig* pipeline, std::size_t index, std::size_t indent) {
    std::string out;
    Texts section;
    for (const Option& option : options()) {
      if (option.in_pipeline() != (pipeline != nullptr)) {
        continue;
      }
      // Debezium's router has settings of its own: a section of these alone would be empty.
      if (option.rule.native_router && pipeline->route.router != RouterKind::native) {
        continue;
      }
      if (pipeline != nullptr && !option.applies_to(pipeline->sink())) {
        continue;
      }
      Texts now = split_dots(option.section());
      if (pipeline != nullptr) {
        now.erase(now.begin());
      }
      headings(section, now, indent, out);
      Scope scope{&config_, pipeline};
      std::string shown;
      leaf(option, option.field(scope), option.concrete_path(index), indent + 2 * now.size(),
           shown);
      // Written out it would contradict the option that leaves it without effect.
      if (option.is_excluded(scope)) {
        shown.insert(shown.find_first_not_of(' '), "# unused: ");
      } else if (option.rule.written != nullptr && !option.rule.written(*pipeline)) {
        shown.insert(shown.find_first_not_of(' '), "# not set: ");
      }
      out += shown;
      section = std::move(now);
    }
    return out;
  }

  static void headings(const Texts& before, const Texts& now, std::size_t indent,
                       std::string& out) {
    const auto shared = std::ranges::mismatch(now, before).in1 - now.begin();
    for (auto common = static_cast<std::size_t>(shared); common < now.size(); ++common) {
      out += std::string(indent + 2 * common, ' ') + std::string(now[common]) + ":\n";
    }
  }

  void leaf(const Option& option, const Field& field, const std::string& path, std::size_t indent,
            std::string& out) {
    if (auto* texts = std::get_if<std::map<std::string, std::string>*>(&field)) {
      map(**texts, option, path, indent, out);
    } else if (auto* secrets = std::get_if<std::map<std::string, SecretText>*>(&field)) {
      map(**secrets, option, path, indent, out);
    } else {
      const Origin origin = loaded_.origin_of(path);
      line(option.key(), shown_value(option, field, origin), origin, indent, out);
    }
  }

  template <typename Value>
  void map(const std::map<std::string, Value>& entries, const Option& option,
           const std::string& path, std::size_t indent, std::string& out) {
    if (entries.empty()) {
      line(option.key(), "{}", loaded_.origin_of(path), indent, out);
      return;
    }
    out.append(indent, ' ').append(option.key()).append(":\n");
    std::string entry_path = path + ".";
    for (const auto& [key, value] : entries) {
      entry_path.resize(path.size() + 1);
      entry_path += key;
      line(yaml_quoted(key), yaml_quoted(entry_value(option, key, value)),
           loaded_.origin_of(entry_path), indent + 2, out);
    }
  }

  static void line(std::string_view key, const std::string& value, const Origin& origin,
                   std::size_t indent, std::string& out) {
    std::string comment = origin.text();
    std::replace_if(
        comment.begin(), comment.end(),
        [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }, '?');
    out += std::string(indent, ' ') + std::string(key) + ": " + value + "  # " + comment + "\n";
  }

  const LoadedConfig& loaded_;
  Config config_;  // The table's rows want something they could write to.
};

}  // namespace

std::string effective_config_text(const LoadedConfig& loaded) { return Printer(loaded).print(); }

}  // namespace outrider
