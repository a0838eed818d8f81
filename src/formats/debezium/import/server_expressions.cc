#include "formats/debezium/import/server_expressions.h"

#include <utility>

#include "base/text.h"
#include "formats/debezium/import/import_draft.h"

namespace outrider {
namespace {

/// Returns the index of the first `wanted` character outside any ${…}, or npos.
std::size_t find_outside_expressions(std::string_view text, char wanted) {
  int depth = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (depth == 0 && text[i] == wanted) return i;
    if (text.substr(i).starts_with("${")) ++depth;
    if (depth > 0 && text[i] == '}') --depth;
  }
  return std::string_view::npos;
}

}  // namespace

void ServerExpressions::expand(ConnectorSetting& setting) {
  is_password_ = setting.key.ends_with("password");
  const bool has_parts =
      setting.key.ends_with(".jaas.config") || setting.key.ends_with(".user.info");
  is_secret_ = is_password_ || has_parts || setting.key.ends_with("secret") ||
               setting.key.ends_with(".token");
  separators_ = has_parts ? "\"' =:;" : "";
  is_replacement_ = setting.key.ends_with(".replacement");
  has_unknown_name_ = false;
  std::string value;
  if (!append(setting.value, 0, value)) {
    setting.warn("its ${…} refer to each other or are too large, so it is taken as written");
    return;
  }
  setting.value = std::move(value);
  if (has_unknown_name_) {
    setting.warn("has a ${…} that names nothing and stays as text; Debezium Server needs $${…}");
  }
}

bool ServerExpressions::append(std::string_view text, int depth, std::string& out) {
  if (depth == 0 && text.find('$') == std::string_view::npos) {
    out += text;
    return true;
  }
  work_ += text.size() + 1;
  if (depth > kDepthMax || work_ > kWorkMax) return false;
  while (!text.empty()) {
    if (text.starts_with("$$") || text.starts_with("\\$")) {
      out += '$';
      text.remove_prefix(2);
    } else if (text.starts_with("${")) {
      const std::size_t size = find_outside_expressions(text.substr(2), '}');
      if (size == std::string_view::npos) break;
      const bool is_in_secret = is_amid_secret(out, text.substr(size + 3));
      if (!append_expression(text.substr(2, size), depth + 1, is_in_secret, out)) return false;
      text.remove_prefix(size + 3);
    } else {
      out += text.front();
      text.remove_prefix(1);
    }
  }
  out += text;
  return true;
}

bool ServerExpressions::is_amid_secret(std::string_view before, std::string_view after) const {
  const auto is_text = [this](char c) { return separators_.find(c) == std::string_view::npos; };
  return is_secret_ && ((!before.empty() && is_text(before.back())) ||
                        (!after.empty() && is_text(after.front())));
}

bool ServerExpressions::append_expression(std::string_view inside, int depth, bool is_in_secret,
                                          std::string& out) {
  const std::size_t colon = find_outside_expressions(inside, ':');
  const bool has_default = colon != std::string_view::npos;
  std::string name;
  if (!append(inside.substr(0, colon), depth, name)) return false;
  if (has_default && (name == "env" || name == "file" || name == "dir")) {
    out += "${" + std::string(inside) + "}";
    return true;
  }
  const std::optional<std::string> variable = variable_for(name);
  if (variable) {
    const std::string& value = environment_.at(*variable);
    // Keep a password as ${env:NAME}, which is safe to print and is resolved at each use.
    const bool stays =
        is_password_ && value.find('$') == std::string::npos && is_alnum_or(*variable, "_");
    if (!stays) return append(value, depth, out);
    out += "${env:" + *variable + "}";
    return true;
  }
  if (const auto key = keys_.find(name); key != keys_.end()) return append(key->second, depth, out);
  if (has_default) return append(inside.substr(colon + 1), depth, out);
  // An unset variable becomes ${env:NAME}, which fails when used, with an error that prints NAME.
  // Inside a secret, as in "ab${CD}ef", that could leak part of it, so the text stays literal.
  const bool is_variable =
      !is_replacement_ && !is_in_secret && !name.empty() && name == variable_of(name);
  has_unknown_name_ = has_unknown_name_ || !is_variable;
  out += (is_variable ? "${env:" : "${") + name + "}";
  return true;
}

// Finds the variable for `name` by MicroProfile Config's "Environment Variables Mapping Rules".
std::optional<std::string> ServerExpressions::variable_for(const std::string& name) const {
  std::string plain = name;
  for (char& c : plain) c = is_alnum(c) ? c : '_';
  for (const std::string& each : {name, plain, to_upper(plain)}) {
    if (environment_.contains(each)) return each;
  }
  return std::nullopt;
}

}  // namespace outrider
