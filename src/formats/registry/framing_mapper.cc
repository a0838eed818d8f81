#include "formats/registry/framing_mapper.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/large_buffers.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "formats/registry/row_template.h"

namespace outrider {
namespace {

Result<> check_version(std::string_view version) {
  if (version == "latest" || parse_number<std::int32_t>(version).value_or(0) > 0) return {};
  return fail(ErrorKind::poison, "schema_registry.version is neither \"latest\" nor a version",
              "give a number from 1", "SCHEMA_INVALID");
}

/// Appends the Protobuf message indexes of Confluent's wire format: the count, then each index. The
/// path to the schema's first message is abbreviated to a single 0.
Result<> put_message_indexes(std::string_view path, std::string& out) {
  if (path != "0") put_zigzag(std::ranges::count(path, '.') + 1, out);
  for (const std::string_view part : split_at(path, '.')) {
    const std::int32_t index = parse_number<std::int32_t>(part).value_or(-1);
    if (index < 0) {
      return fail(ErrorKind::poison, "schema_registry.message_indexes is not a path to a message",
                  "give numbers from 0 with dots between, such as 1.0", "SCHEMA_INVALID");
    }
    put_zigzag(index, out);
  }
  return {};
}

std::string_view schema_type_of(Framing framing) {
  if (framing == Framing::avro) return "AVRO";
  return framing == Framing::protobuf ? "PROTOBUF" : "JSON";
}

class FramingMapper final : public RecordMapper {
 public:
  struct Names {
    RowTemplate subject;
    RowTemplate version;
    RowTemplate indexes;
  };

  FramingMapper(std::unique_ptr<RecordMapper> inner, Framing framing, Names names, SchemaIds& ids)
      : inner_(std::move(inner)), framing_(framing), names_(std::move(names)), ids_(ids) {}

  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override {
    return framed(inner_->map(insert, context, row), row);
  }

  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                 MappedRow& row) override {
    return framed(inner_->map_message(message, context, row), row);
  }

  void release_row() override {
    inner_->release_row();
    release_if_large(value_);
  }

  Result<> count_topic(std::string_view topic) override { return inner_->count_topic(topic); }
  void discount_topic(std::string_view topic) override { inner_->discount_topic(topic); }

 private:
  Result<MapOutcome> framed(Result<MapOutcome> outcome, MappedRow& row) {
    if (!outcome || *outcome != MapOutcome::event || !row.record.value) return outcome;
    SchemaQuestion question;
    question.kind = SchemaQuestion::Kind::version;
    question.type = schema_type_of(framing_);
    OUTRIDER_TRY(question.subject, names_.subject.fill(row));
    OUTRIDER_TRY(question.text, names_.version.fill(row));
    OUTRIDER_TRY(check_version(question.text));
    OUTRIDER_TRY(const std::uint32_t id, ids_.id_of(question));
    value_.assign(frame_of(id), 0);
    if (framing_ == Framing::protobuf) {
      OUTRIDER_TRY(const std::string_view path, names_.indexes.fill(row));
      OUTRIDER_TRY(put_message_indexes(path, value_));
    }
    value_ += *row.record.value;
    row.record.value = value_;
    row.record.value_movable = true;
    return outcome;
  }

  std::unique_ptr<RecordMapper> inner_;
  Framing framing_;
  Names names_;
  SchemaIds& ids_;
  std::string value_;
};

/// Validates the `version` and `message_indexes` options at startup, if they have no placeholders.
Result<> check_constants(const FramingMapper::Names& names, const SchemaRegistryConfig& config) {
  std::string unused;
  if (names.version.is_constant()) OUTRIDER_TRY(check_version(config.version));
  if (names.indexes.is_constant()) return put_message_indexes(config.message_indexes, unused);
  return {};
}

}  // namespace

Result<std::unique_ptr<RecordMapper>> make_framing_mapper(std::unique_ptr<RecordMapper> inner,
                                                          const SchemaRegistryConfig& config,
                                                          SchemaIds& ids) {
  FramingMapper::Names names;
  OUTRIDER_TRY(names.subject, RowTemplate::parse("schema_registry.subject", config.subject));
  OUTRIDER_TRY(names.version, RowTemplate::parse("schema_registry.version", config.version));
  OUTRIDER_TRY(names.indexes,
               RowTemplate::parse("schema_registry.message_indexes", config.message_indexes));
  if (const Result<> checked = check_constants(names, config); !checked) {
    return fail(ErrorKind::configuration, checked.error().message, checked.error().hint);
  }
  return std::unique_ptr<RecordMapper>(
      std::make_unique<FramingMapper>(std::move(inner), config.framing, std::move(names), ids));
}

}  // namespace outrider
