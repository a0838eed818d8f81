#include "service/control/control_request.h"

#include <utility>

#include "base/json.h"

namespace outrider {
namespace {

constexpr char kHint[] = "use the outrider of the same version as the running relay";

tl::unexpected<Error> malformed(std::string why) {
  return fail(ErrorKind::configuration, "the request is malformed: " + std::move(why), kHint);
}

class RequestReader final : private JsonHandler {
 public:
  Result<ControlRequest> read(std::string_view line) {
    std::string scratch;
    if (const auto error = read_json_object(line, scratch, *this)) {
      return malformed(why_.empty() ? error->why + " at byte " + std::to_string(error->at) : why_);
    }
    if (version_ != std::to_string(kControlVersion)) {
      return fail(ErrorKind::configuration,
                  "protocol version \"" + version_ + "\" is not known, this relay speaks " +
                      std::to_string(kControlVersion),
                  kHint);
    }
    if (request_.command.empty()) {
      return malformed("it has no command");
    }
    return std::move(request_);
  }

 private:
  bool enter(std::string_view key, JsonKind kind) override {
    const bool known = depth_ == 0 ? key == "arguments" && kind == JsonKind::object
                                   : depth_ == 1 && kind == JsonKind::array && add_argument(key);
    depth_ += known ? 1 : 0;
    return known;
  }

  bool leave(JsonKind /*kind*/, unsigned /*size*/) override {
    --depth_;
    return true;
  }

  bool value(std::string_view key, const JsonValue& value) override {
    if (depth_ == 0) {
      return member(key, value);
    }
    if (depth_ == 1 && !add_argument(key)) {
      why_ = "argument \"" + argument_ + "\" is there twice";
    } else if (value.kind == JsonKind::null || value.is_nested() ||
               (value.kind == JsonKind::number &&
                value.text.find_first_of(".eE") != std::string_view::npos)) {
      why_ =
          "argument \"" + argument_ + "\" is neither a text nor a whole number nor true or false";
    } else {
      request_.arguments[argument_].emplace_back(value.text);
    }
    return why_.empty();
  }

  bool member(std::string_view key, const JsonValue& value) {
    if (key == "arguments") {
      return refuse("an object is expected");
    }
    if (key == "v" && value.kind == JsonKind::number) {
      version_ = value.text;
    } else if (key == "command" && value.kind == JsonKind::string) {
      request_.command = value.text;
    } else {
      why_ = "\"" + std::string(key) + "\" is unknown or of the wrong type";
    }
    return why_.empty();
  }

  bool add_argument(std::string_view name) {
    argument_ = name;
    return request_.arguments.try_emplace(argument_).second;
  }

  int depth_ = 0;  ///< 1 within "arguments", 2 within the list of one.
  std::string argument_;
  ControlRequest request_;
  std::string version_ = "none";
  std::string why_;
};

}  // namespace

Result<ControlRequest> parse_control_request(std::span<char> line) {
  return RequestReader().read({line.data(), line.size()});
}

void append_texts(JsonWriter& json, std::string_view name, const std::vector<std::string>& texts) {
  json.name(name).open_array();
  for (const std::string& text : texts) {
    json.text(text);
  }
  json.close_array();
}

std::string control_request_line(std::string_view command, const ControlArguments& arguments) {
  JsonWriter json;
  json.open_object().name("v").number(std::int64_t{kControlVersion});
  json.name("command").text(command).name("arguments").open_object();
  for (const auto& [name, texts] : arguments) append_texts(json, name, texts);
  return json.close_object().close_object().json();
}

std::string control_error_line(const Error& error) {
  JsonWriter json;
  json.open_object().name("error").open_object();
  json.name("kind").text(to_string(error.kind)).name("message").text(error.message);
  json.name("hint").text(error.hint);
  if (!error.code.empty()) {
    json.name("code").text(error.code);
  }
  return json.close_object().close_object().json();
}

}  // namespace outrider
