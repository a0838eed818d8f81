// The options of the section `sqs`, in the order of the documentation.
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kSqsSections[] = {
    {"pipelines[].sqs", "See [Amazon SQS](../sinks/sqs.md)."},
};

const Option kSqsOptions[] = {
    {PIPELINE_OPTION(sqs.queue_url),
     "The queue's URL. It may hold `${topic}`, in which anything but letters, digits, `-` and `_` "
     "becomes `-`.",
     {.required = true}},
    {PIPELINE_OPTION(sqs.endpoint),
     "Where requests go. Empty: the host of queue_url.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.aws_region),
     "Empty: the region in the host's name, else `AWS_REGION`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.aws_profile),
     "AWS profile. Empty: as for `kafka.aws_profile`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.message_group_id),
     "One FIFO group for all messages, which then go one at a time. Empty: the record's key.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.requests_max),
     "Concurrent requests, each with up to ten messages.",
     {.min = 1, .max = 256}},
    {PIPELINE_OPTION(sqs.timeout_ms),
     "Timeout of a request. From 64 KiB it doubles after each timeout, up to 16 times this.",
     {.min = 100, .max = 120'000, .advanced = true}},
};

}  // namespace

SinkOptions sqs_options() { return {kSqsSections, kSqsOptions}; }

}  // namespace outrider
