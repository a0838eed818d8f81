#include "postgres/peers/pipeline_profile.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/murmur2.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

constexpr std::size_t kOwnerTablesBytesMax = 200;

std::uint32_t profile_digest(std::string_view text) { return std::max(murmur2(text), 1U); }

/// The order of servers does not matter, nor does a login or a query, which may be rotated.
std::uint32_t address_digest(const SecretText& addresses, const std::string& place = {}) {
  const std::string& text = addresses.raw;
  std::set<std::string_view> servers;
  for (std::string_view each : split_at(std::string_view(text).substr(0, text.find('?')), ',')) {
    if (const std::size_t login = each.find('@'); login != each.npos) each.remove_prefix(login + 1);
    servers.insert(trim(each, " "));
  }
  return text.empty() ? 0 : profile_digest(join(servers, ",") + '\n' + place);
}

std::uint32_t destination_digest(const PipelineConfig& config) {
  const RabbitMqConfig& rabbit = config.rabbitmq;
  switch (config.sink()) {
    case SinkKind::kafka:
      return address_digest(config.kafka.bootstrap_servers);
    case SinkKind::rabbitmq:
      return address_digest(rabbit.hosts,
                            join({rabbit.vhost, rabbit.exchange, rabbit.routing_key}, "\n"));
    case SinkKind::sqs:
      return profile_digest(config.sqs.queue_url);
    case SinkKind::webhook:
      return address_digest(config.webhook.url);
    case SinkKind::nats:
      return address_digest(config.nats.servers, config.nats.domain);
    case SinkKind::handler:
      break;
  }
  return 0;
}

std::string route_text(const PipelineConfig& config) {
  const RouteConfig& route = config.route;
  std::string text =
      route.topic.empty() ? join({route.by, route.pattern, route.replacement}, "\n") : route.topic;
  for (const auto& [key, value] : config.debezium.properties) {
    if (key.find("route.") != key.npos) text += fmt::format("\n{}={}", key, value);
  }
  return text;
}

/// A listed table counts the same however it is spelt.
std::string tables_text(const Selection& selection, const TableRule& rule) {
  std::set<std::string> entries;
  for (const QualifiedName& table : rule.names()) entries.insert(quote_table_name(table));
  for (const std::string& entry : selection.tables) {
    if (is_table_pattern(entry)) entries.insert(entry);
  }
  return fmt::format("{}\n{}\n{}", join(entries, ","), join(selection.exclude_tables, ","),
                     join(selection.prefixes, ","));
}

bool shares_table(const PipelineProfile& file, const std::vector<QualifiedName>& tables,
                  const PipelineProfile& owner) {
  const std::vector<std::string>& entries = owner.selection.tables;
  if (entries.empty() && owner.keys.empty()) return true;
  const TableRule rule = owner.selection.rule();
  return std::ranges::find_first_of(file.keys, owner.keys) != file.keys.end() ||
         std::ranges::find_first_of(entries, file.selection.tables) != entries.end() ||
         std::ranges::any_of(tables, [&rule](const auto& table) { return rule.matches(table); });
}

}  // namespace

PipelineProfile PipelineProfile::of(const PipelineConfig& config) {
  PipelineProfile profile{config.name, words_of(config.sink()).section,
                          Selection::of(config.outbox)};
  const Selection& selection = profile.selection;
  const TableRule rule = selection.rule();
  const std::string filter = fmt::format(
      "{}\n{}\n{}\n{}", join(selection.filter.include, ","), join(selection.filter.exclude, ","),
      selection.skip_replicated, config.source.allow_row_filter ? config.source.publication : "");
  // `init` without a file has no name for the pipeline.
  profile.digests = {profile.name.empty() ? 0 : profile_digest(profile.name),
                     profile_digest(profile.sink),
                     profile_digest(tables_text(selection, rule)),
                     profile_digest(filter),
                     profile_digest(route_text(config)),
                     destination_digest(config)};
  for (const QualifiedName& table : rule.names()) profile.add_table(quote_table_name(table), "");
  for (const std::string& prefix : selection.prefixes) profile.keys.insert(murmur2(':' + prefix));
  return profile;
}

std::optional<PipelineProfile> PipelineProfile::read(const JsonDom& json) {
  if (json.kind() != JsonKind::object) return std::nullopt;
  const auto word = [](const JsonDom& value) {
    return parse_number<std::uint32_t>(value.text()).value_or(0);
  };
  PipelineProfile profile{json["name"].text(), json["sink"].text(),
                          Selection::read(json["selection"])};
  for (std::size_t i = 0; i < kAspectNames.size(); ++i) {
    profile.digests.at(i) = word(json["digests"][kAspectNames.at(i)]);
  }
  for (const JsonDom& key : json["keys"].elements()) profile.keys.insert(word(key));
  profile.awaited_slot = json["awaited_slot"].text();
  profile.has_named_marks = json["marks"].text() == "named";
  return profile;
}

std::string PipelineProfile::encode() const {
  JsonWriter json;
  json.open_object().name("name").text(name).name("sink").text(sink);
  if (!awaited_slot.empty()) json.name("awaited_slot").text(awaited_slot);
  if (has_named_marks) json.name("marks").text("named");
  selection.write(json.name("selection"));
  json.name("digests").open_object();
  for (std::size_t i = 0; i < kAspectNames.size(); ++i) {
    json.name(kAspectNames.at(i)).number(std::uint64_t{digests.at(i)});
  }
  json.close_object().name("keys").open_array();
  for (const std::uint32_t key : keys) json.number(std::uint64_t{key});
  return json.close_array().close_object().json();
}

void PipelineProfile::add_table(const std::string& quoted_name, const std::string& oid) {
  keys.insert(murmur2(quoted_name));
  if (const auto number = parse_number<std::uint32_t>(oid)) keys.insert(*number);
}

bool PipelineProfile::differs(const PipelineProfile& other, Aspect aspect) const {
  const std::uint32_t ours = digests.at(static_cast<std::size_t>(aspect));
  const std::uint32_t theirs = other.digests.at(static_cast<std::size_t>(aspect));
  return ours != 0 && theirs != 0 && ours != theirs;
}

std::vector<std::string> PipelineProfile::differences(const PipelineProfile& other) const {
  std::vector<std::string> names;
  for (const Aspect each :
       {Aspect::sink, Aspect::tables, Aspect::filter, Aspect::route, Aspect::destination}) {
    if (differs(other, each)) names.emplace_back(kAspectNames.at(static_cast<std::size_t>(each)));
  }
  return names;
}

std::string objection_to(const PipelineProfile& file, const std::vector<QualifiedName>& tables,
                         const PipelineProfile& owner) {
  if (!shares_table(file, tables, owner)) return "has none of its tables";
  if (file.differs(owner, Aspect::sink)) return "has another kind of destination";
  const std::vector<std::string> changed = file.differences(owner);
  if (changed.empty() || !file.differs(owner, Aspect::name)) return {};
  return "differs from it in name, " + join(changed, ", ");
}

Error other_owner_error(const std::string& owned, const PipelineProfile& owner,
                        const std::string& objection, std::string hint) {
  std::string who = "another pipeline";
  if (!owner.name.empty()) who = fmt::format("pipeline \"{}\" ({})", owner.name, owner.sink);
  if (!owner.selection.tables.empty()) {
    who += ", which reads " + one_line_of(join(owner.selection.tables, ", "), kOwnerTablesBytesMax);
  }
  return never_retried({ErrorKind::configuration,
                        fmt::format("{} belongs to {}, and this pipeline {}; the two would lose "
                                    "each other's events, so this one is refused",
                                    owned, who, objection),
                        std::move(hint), kOtherOwnerCode});
}

}  // namespace outrider
