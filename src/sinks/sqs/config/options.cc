// The options of the section `sqs`, in the order of the documentation.
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kSqsSections[] = {
    {"pipelines[].sqs", "See [Amazon SQS](../guides/sinks/sqs.md)."},
};

const Option kSqsOptions[] = {
    {PIPELINE_OPTION(sqs.queue_url),
     "URL of the queue; a name that ends in `.fifo` is a FIFO queue. With `${topic}` in the name "
     "each topic has its own queue, and other characters of the topic than letters, digits, `-` "
     "and `_` become `-`.",
     {.required = true}},
    {PIPELINE_OPTION(sqs.endpoint),
     "Where requests go, `https://host:port`. Empty: to the host of queue_url.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.aws_region),
     "Region of the queues. Empty: the one in the host's name, else `AWS_REGION`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.aws_profile),
     "AWS profile with the credentials. Empty: the same sources as for `kafka.aws_profile`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.message_group_id),
     "One FIFO group for all messages, which then go one at a time. Empty: the record's key is its "
     "group.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(sqs.requests_max),
     "Requests under way at once, each with up to ten messages.",
     {.min = 1, .max = 256}},
    {PIPELINE_OPTION(sqs.timeout_ms),
     "Longest time for one request. For those of 64 KiB or more it doubles after each timeout, up "
     "to 16 times this.",
     {.min = 100, .max = 120'000, .advanced = true}},
};

}  // namespace

SinkOptions sqs_options() { return {kSqsSections, kSqsOptions}; }

}  // namespace outrider
