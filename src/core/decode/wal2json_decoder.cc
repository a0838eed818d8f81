#include "core/decode/wal2json_decoder.h"

#include <charconv>
#include <limits>
#include <optional>
#include <string>
#include <utility>

#include "base/json.h"
#include "base/large_buffers.h"
#include "base/timestamp_text.h"

namespace outrider {

// One message, as
//   {"action":"B","xid":N,"timestamp":T,"lsn":commit record,"nextlsn":its end}      begin
//   {"action":"C", the same fields}                                                 commit
//   {"action":"I","timestamp":T,"lsn":L,"schema":S,"table":S,
//    "columns":[{"name":S,"typeoid":N,"value":V},...]}                              insert
//   {"action":"U" or "D", as insert, "identity":[...]}  {"action":"T","schema","table"}
//   {"action":"M","timestamp":T or null,"lsn":L,"transactional":bool,"prefix":S,"content":S}
// xid only with include-xids; null outside a transaction.
struct Wal2jsonDecoder::Message {
  std::optional<std::string_view> action;
  std::optional<std::string_view> timestamp;
  std::optional<std::string_view> lsn;
  std::optional<std::string_view> next_lsn;
  std::optional<std::string_view> schema;
  std::optional<std::string_view> table;
  std::optional<std::string_view> prefix;
  std::optional<std::string_view> content;
  std::optional<bool> transactional;
  std::uint32_t xid = 0;
  bool has_columns = false;
};

namespace {

using tl::unexpected;

unexpected<Error> malformed(const JsonError& error) {
  return fail(
      ErrorKind::poison,
      "wal2json message is malformed at byte " + std::to_string(error.at) + ": " + error.why,
      "check that the slot was made with plugin wal2json 2.x and report the server's "
      "version");
}

unexpected<Error> missing(std::string_view field, std::string_view option) {
  return fail(ErrorKind::poison, "wal2json message has no \"" + std::string(field) + "\"",
              "start wal2json with the option " + std::string(option));
}

unexpected<Error> unreadable(std::string_view field) {
  return fail(ErrorKind::poison,
              "wal2json message has a \"" + std::string(field) + "\" that cannot be read",
              "report the versions of the server and of wal2json");
}

/// A whole number that fits into `Number`.
template <typename Number>
bool parse_number(const JsonValue& value, Number& out) {
  if (value.kind != JsonKind::number) {
    return false;
  }
  const char* end = value.text.data() + value.text.size();
  auto [stopped_at, error] = std::from_chars(value.text.data(), end, out);
  return error == std::errc{} && stopped_at == end;
}

/// An OID is printed with %d, so one above 2^31 comes out negative.
bool parse_type_oid(const JsonValue& value, std::uint32_t& type_oid) {
  std::int64_t number = 0;
  if (!parse_number(value, number) || number < std::numeric_limits<std::int32_t>::min() ||
      number > std::numeric_limits<std::uint32_t>::max()) {
    return false;
  }
  type_oid = static_cast<std::uint32_t>(number);
  return true;
}

/// The canonical text of a scalar (model/change.h). A bytea comes without \x already.
ColumnValue to_column_value(const JsonValue& value) {
  if (value.kind == JsonKind::null) {
    return {};
  }
  return {ColumnValue::State::text,
          value.kind == JsonKind::boolean ? value.text.substr(0, 1) : value.text};
}

Result<Lsn> parse_lsn(const std::optional<std::string_view>& text, std::string_view field) {
  if (!text) {
    return missing(field, "\"include-lsn\" \"true\"");
  }
  std::optional<Lsn> lsn = Lsn::parse(*text);
  if (!lsn) {
    return unreadable(field);
  }
  return *lsn;
}

}  // namespace

/// Collects the fields of one message, and its columns in the decoder.
class Wal2jsonDecoder::Handler final : public JsonHandler {
 public:
  Handler(Wal2jsonDecoder& decoder, Message& message) : decoder_(decoder), message_(message) {}

  bool enter(std::string_view key, JsonKind kind) override {
    if (in_ == In::columns && kind == JsonKind::object) {
      in_ = In::column;
      column_ = {};
      return true;
    }
    if (in_ == In::message && kind == JsonKind::array && key == "columns" &&
        !message_.has_columns) {
      in_ = In::columns;
      message_.has_columns = true;
      decoder_.columns_.clear();
      decoder_.values_.clear();
      return true;
    }
    return false;
  }

  bool value(std::string_view key, const JsonValue& value) override {
    if (in_ == In::columns) {
      return refuse("an object is expected");
    }
    return in_ == In::column ? column_field(key, value) : message_field(key, value);
  }

  bool leave(JsonKind /*kind*/, unsigned /*size*/) override {
    if (in_ == In::columns) {
      in_ = In::message;
      return true;
    }
    in_ = In::columns;
    if (!column_.has_name || !column_.has_value) {
      return refuse("a column lacks its name or a plain value");
    }
    lacks_type_oid_ = !column_.has_type_oid;
    decoder_.columns_.push_back(column_.head);
    decoder_.values_.push_back(column_.value);
    return !lacks_type_oid_;
  }

  bool lacks_type_oid() const { return lacks_type_oid_; }

 private:
  enum class In : std::uint8_t { message, columns, column };

  struct PartialColumn {
    IncomingColumn head;
    ColumnValue value;
    bool has_name = false;
    bool has_type_oid = false;
    bool has_value = false;
  };

  std::optional<std::string_view>* text_field(std::string_view key) {
    if (key == "action") return &message_.action;
    if (key == "timestamp") return &message_.timestamp;
    if (key == "lsn") return &message_.lsn;
    if (key == "nextlsn") return &message_.next_lsn;
    if (key == "schema") return &message_.schema;
    if (key == "table") return &message_.table;
    if (key == "prefix") return &message_.prefix;
    if (key == "content") return &message_.content;
    return nullptr;
  }

  bool message_field(std::string_view key, const JsonValue& value) {
    if (key == "columns") {
      return refuse(message_.has_columns ? "it has \"columns\" twice" : "an array is expected");
    }
    if (value.kind == JsonKind::null) {
      return true;
    }
    if (auto* field = text_field(key)) {
      *field = value.text;
      return value.kind == JsonKind::string ||
             refuse("its \"" + std::string(key) + "\" is not a string");
    }
    if (key == "transactional" && value.kind == JsonKind::boolean) {
      message_.transactional = value.text == "true";
    }
    return key != "xid" || parse_number(value, message_.xid) ||
           refuse("its \"xid\" is not a transaction id");
  }

  bool column_field(std::string_view key, const JsonValue& value) {
    if (key == "name" && value.kind == JsonKind::string) {
      column_.head.name = value.text;
      column_.has_name = true;
    } else if (key == "typeoid") {
      column_.has_type_oid = parse_type_oid(value, column_.head.type_oid);
      return column_.has_type_oid || refuse("a \"typeoid\" is not an OID");
    } else if (key == "value") {
      column_.value = to_column_value(value);
      column_.has_value = !value.is_nested();
    }
    return true;
  }

  Wal2jsonDecoder& decoder_;
  Message& message_;
  In in_ = In::message;
  PartialColumn column_;
  bool lacks_type_oid_ = false;
};

Result<Change> Wal2jsonDecoder::decode(Lsn /*wal_start*/, std::span<char> payload) {
  Message message;
  Handler handler(*this, message);
  if (const auto error = read_json_object({payload.data(), payload.size()}, scratch_, handler)) {
    return handler.lacks_type_oid() ? missing("typeoid", "\"include-type-oids\" \"true\"")
                                    : malformed(*error);
  }
  Result<Change> change = to_change(message);
  if (change) {
    discard_if_large({payload.data(), payload.size()});  // The change points into the scratch.
  }
  return change;
}

Result<Change> Wal2jsonDecoder::to_change(const Message& message) {
  if (!message.action) {
    return missing("action", "\"format-version\" \"2\"");
  }
  if (*message.action == "I") {
    return to_insert(message);
  }
  if (*message.action == "B") {
    OUTRIDER_TRY(Lsn commit_lsn, parse_lsn(message.lsn, "lsn"));
    if (!message.timestamp) {
      return missing("timestamp", "\"include-timestamp\" \"true\"");
    }
    std::optional<WallTime> commit_time = parse_timestamptz(*message.timestamp);
    if (!commit_time) {
      return unreadable("timestamp");
    }
    return Begin{message.xid, commit_lsn, *commit_time};
  }
  if (*message.action == "C") {
    OUTRIDER_TRY(Lsn commit_lsn, parse_lsn(message.lsn, "lsn"));
    OUTRIDER_TRY(Lsn commit_end_lsn, parse_lsn(message.next_lsn, "nextlsn"));
    return Commit{commit_lsn, commit_end_lsn};
  }
  if (*message.action == "M") {
    OUTRIDER_TRY(Lsn lsn, parse_lsn(message.lsn, "lsn"));
    if (!message.transactional || !message.prefix || !message.content) {
      return fail(ErrorKind::poison,
                  "wal2json message of action \"M\" lacks \"transactional\", \"prefix\" or "
                  "\"content\"",
                  "report the versions of the server and of wal2json");
    }
    return LogicalMessage{*message.transactional, lsn, *message.prefix, *message.content};
  }
  if (*message.action == "U") {
    return Skipped{Skipped::What::update};
  }
  if (*message.action == "D") {
    return Skipped{Skipped::What::remove};
  }
  if (*message.action == "T") {
    return Skipped{Skipped::What::truncate};
  }
  return unreadable("action");
}

void Wal2jsonDecoder::release_change() { release_if_large(scratch_); }

void Wal2jsonDecoder::reset() { layouts_.clear(); }

Result<Change> Wal2jsonDecoder::to_insert(const Message& message) {
  constexpr std::string_view kSchemas = "\"include-schemas\" \"true\"";
  if (!message.schema) {
    return missing("schema", kSchemas);
  }
  if (!message.table) {
    return missing("table", "\"format-version\" \"2\"");
  }
  if (!message.has_columns) {
    return missing("columns", "\"format-version\" \"2\"");
  }
  const Relation* relation = layouts_.find(*message.schema, *message.table, columns_);
  return Insert{relation, nullptr, values_};
}

std::unique_ptr<Decoder> make_wal2json_decoder() { return std::make_unique<Wal2jsonDecoder>(); }

}  // namespace outrider
