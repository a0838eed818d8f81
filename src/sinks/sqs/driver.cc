// The Amazon SQS driver, which validates settings, creates the transport and runs doctor's checks.
#include "sinks/keyed/keyed_driver.h"
#include "sinks/sqs/doctor.h"
#include "sinks/sqs/sqs_target.h"
#include "sinks/sqs/sqs_transport.h"

namespace outrider {
namespace {

class SqsDriver final : public KeyedDriver {
 public:
  std::vector<Check> doctor_checks() const override { return list_sqs_checks(); }

  std::vector<Check> run_doctor(const SinkQuestion& question) const override {
    return run_sqs_checks(question);
  }

  std::string destination(const PipelineConfig& config) const override {
    return config.sqs.queue_url;
  }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    OUTRIDER_TRY(SqsTarget::of(config.sqs));
    if (!config.dead_letters.topic.empty() &&
        config.sqs.queue_url.find("${topic}") == std::string::npos) {
      return fail(
          ErrorKind::configuration,
          "dead_letters.topic is set, and sqs.queue_url is one queue for all topics: dead "
          "letters would arrive among the events",
          "put ${topic} into the queue's name, or remove dead_letters.topic to keep them in "
          "the table");
    }
    return {};
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return make_sqs_transport(context.loop, context.config.sqs);
  }
};

}  // namespace

const SinkDriver& sqs_driver() {
  static const SqsDriver driver;
  return driver;
}

}  // namespace outrider
