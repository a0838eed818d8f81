#include "formats/debezium/import/placed_headers.h"

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

struct PlacedHeader {
  std::string name;
  std::string column;  ///< Empty for InsertHeader's constant.
};

std::vector<PlacedHeader> headers_placed_by(const ImportDraft& draft, const std::string& key,
                                            const std::string& value) {
  if (key.starts_with("transforms.") && key.ends_with(".header")) return {{value, ""}};
  if (key != "transforms." + draft.router + ".table.fields.additional.placement") return {};
  std::vector<PlacedHeader> headers;
  for (const std::string& item : list_items(value)) {
    const std::vector<std::string> parts = list_items(item, ':');
    if (parts.size() < 2 || !is_word(parts[1], "header")) continue;
    headers.push_back({parts.size() > 2 ? parts[2] : parts[0], parts[0]});
  }
  return headers;
}

std::string take_nats_header(ImportDraft& draft, const PlacedHeader& header) {
  const std::string& name = header.name;
  if (name == "Nats-Msg-Id" && !header.column.empty()) {
    draft.yaml.set_text("nats.id_header", name, "table.fields.additional.placement");
    const std::string id_key = "transforms." + draft.router + ".table.field.event.id";
    if (header.column == draft.value_of(id_key, "id")) return {};
    return "is not the event's id, and the stream drops an event that repeats its value";
  }
  if (to_lower(name).starts_with("nats-")) return "is not sent, because NATS takes it as a command";
  if (name == "Status") return "is sent as outrider.Status";
  const auto is_plain = [](char c) { return is_alnum(c) || c == '_' || c == '.' || c == '-'; };
  if (std::ranges::all_of(name, is_plain) && name.find("Nats-") == std::string::npos) return {};
  return "is sent with a percent-encoded name";
}

std::string take_placed_header(ImportDraft& draft, const PlacedHeader& header) {
  if (draft.sink == "nats-jetstream") return take_nats_header(draft, header);
  if (draft.sink == "rabbitmq" && (header.name == "CC" || header.name == "BCC")) {
    return "is sent as outrider." + header.name;
  }
  return {};
}

}  // namespace

std::string take_placed_headers(ImportDraft& draft, const std::string& key,
                                const std::string& value) {
  std::vector<std::string> warnings;
  for (const PlacedHeader& header : headers_placed_by(draft, key, value)) {
    const std::string warning = take_placed_header(draft, header);
    if (!warning.empty()) warnings.push_back("the header " + header.name + " " + warning);
  }
  return join(warnings, "; ");
}

}  // namespace outrider
