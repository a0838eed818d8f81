// The drivers of the sinks that the library leaves out, in place of the real ones.
//
// nats.c ignores SIGPIPE for the whole process and keeps threads of its own. And a service should
// not have to install either client library.
#include <string>

#include "sinks/keyed/keyed_driver.h"

namespace outrider {
namespace {

class AbsentDriver final : public KeyedDriver {
 public:
  std::vector<Check> doctor_checks() const override { return {}; }
  std::vector<Check> run_doctor(const SinkQuestion& /*question*/) const override { return {}; }
  std::string destination(const PipelineConfig& /*config*/) const override { return {}; }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    return fail(
        ErrorKind::configuration,
        std::string("the embedded relay has no sink \"") + words_of(config.sink()).section + "\"",
        "run this pipeline in the daemon, or send its events from a handler");
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return fail(check_transport(context.config).error());
  }
};

const SinkDriver& absent_driver() {
  static const AbsentDriver driver;
  return driver;
}

}  // namespace

const SinkDriver& nats_driver() { return absent_driver(); }
const SinkDriver& rabbitmq_driver() { return absent_driver(); }

}  // namespace outrider
