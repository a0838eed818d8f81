#include "formats/debezium/import/import_draft.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\f";
constexpr std::size_t kVariablesPerKeyMax = 16;

/// "${provider:key}" or "${provider:path:key}", as Kafka's ConfigTransformer finds it.
struct Reference {
  std::string_view provider;
  std::string_view path;
  std::string_view key;
  std::size_t size = 0;
};

std::optional<Reference> reference_at(std::string_view text) {
  if (!text.starts_with("${")) {
    return std::nullopt;
  }
  constexpr std::size_t kReferenceBytesMax = 8192;  // Twice the longest path.
  const std::size_t close = text.substr(0, kReferenceBytesMax).find('}');
  const std::string_view inside =
      close == std::string_view::npos ? std::string_view() : text.substr(2, close - 2);
  const std::size_t colon = inside.find(':');
  if (colon == std::string_view::npos) {
    return std::nullopt;  // A group of a replacement: ${routedByValue}.
  }
  const std::string_view rest = inside.substr(colon + 1);
  const std::size_t second = rest.find(':');
  const bool has_path = second != std::string_view::npos;
  return Reference{inside.substr(0, colon), has_path ? rest.substr(0, second) : std::string_view(),
                   has_path ? rest.substr(second + 1) : rest, close + 1};
}

Result<std::string> native_reference(std::string_view key, const Reference& reference) {
  const std::string path(reference.path);
  const std::string name(reference.key);
  if (reference.provider == "env") {
    return "${env:" + name + "}";
  }
  if (reference.provider == "file" || reference.provider == "dir") {
    const std::string separator = reference.provider == "dir" ? "/" : ":";
    return "${file:" + path + (path.empty() ? "" : separator) + name + "}";
  }
  // What looks like a provider's name may be a piece of a password.
  return fail(ErrorKind::configuration,
              "\"" + std::string(key) + "\" refers to a provider other than env, file and dir",
              "mount the secret as a file and write ${file:/path}, or pass it as a variable and "
              "write ${env:NAME}");
}

}  // namespace

std::string ImportDraft::value_of(const std::string& key, std::string_view standard) const {
  const auto found = values.find(key);
  return found == values.end() ? std::string(standard) : found->second;
}

KeyVerdict ImportDraft::set_number(std::string_view path, std::string_view value,
                                   std::string_view key, KeyBin bin) {
  value.remove_prefix(value.starts_with('+') ? 1 : 0);
  const std::string_view digits = value.substr(value.starts_with('-') ? 1 : 0);
  const std::optional<std::int64_t> number = parse_number(value);
  if (!number) {
    const bool is_whole = !digits.empty() && std::ranges::all_of(digits, is_digit);
    return {KeyBin::rejected, is_whole ? "is too large for 64 bits" : "is not a whole number"};
  }
  // Limits and intervals only tune; a number of partitions or replicas is not ours to change.
  std::int64_t taken = *number;
  if (range_of && !path.starts_with("kafka.topics.")) {
    const auto [least, greatest] = range_of(path);
    taken = std::clamp(taken, least, greatest);
  }
  yaml.set_plain(path, std::to_string(taken), key);
  if (taken == *number) return {bin, {}};
  return {KeyBin::mapped,
          "becomes " + std::to_string(taken) + ", the nearest that " + std::string(path) + " takes",
          true};
}

Result<NativeYaml::Secret> import_secret(std::string_view key, const std::string& value) {
  NativeYaml::Secret secret;
  bool has_text = false;
  for (std::size_t i = 0; i < value.size();) {
    const std::string_view rest = std::string_view(value).substr(i);
    if (const std::optional<Reference> reference = reference_at(rest)) {
      OUTRIDER_TRY(std::string native, native_reference(key, *reference));
      secret.raw += native;
      i += reference->size;
      continue;
    }
    has_text = true;
    secret.raw += rest.starts_with("${") ? "$$" : std::string(1, value[i]);
    ++i;
  }
  secret.shown = has_text ? "${env:" + variable_of(key) + "}" : secret.raw;
  return secret;
}

// The names come from the key, because what looks like a reference may be part of a password.
std::vector<std::string> replace_foreign_references(std::string_view key, std::string& value) {
  std::vector<std::string> variables;
  std::string replaced;
  for (std::string_view rest = value; !rest.empty();) {
    const std::optional<Reference> reference = reference_at(rest);
    const std::size_t size = reference ? reference->size : 1;
    if (reference && !native_reference(key, *reference) && variables.size() < kVariablesPerKeyMax) {
      const std::string number =
          variables.empty() ? "" : "_" + std::to_string(variables.size() + 1);
      replaced += "${env:" + variables.emplace_back(variable_of(key) + number) + "}";
    } else {
      replaced += rest.substr(0, size);
    }
    rest.remove_prefix(size);
  }
  value = std::move(replaced);
  return variables;
}

bool has_reference(std::string_view value) {
  for (std::size_t i = value.find("${"); i != std::string_view::npos; i = value.find("${", i + 1)) {
    if (reference_at(value.substr(i))) {
      return true;
    }
  }
  return false;
}

std::string variable_of(std::string_view key) {
  std::string name = to_upper(key);
  for (char& c : name) c = is_alnum(c) ? c : '_';
  return name;
}

std::vector<std::string> list_items(std::string_view list, char separator) {
  std::vector<std::string> items;
  for (const std::string_view part : split_at(list, separator)) {
    if (const std::string_view item = trim(part, kBlanks); !item.empty()) {
      items.emplace_back(item);
    }
  }
  return items;
}

bool is_true(std::string_view value) { return to_lower(trim(value, kBlanks)) == "true"; }

}  // namespace outrider
