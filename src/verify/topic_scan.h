// Reads topics from their start to where they ended when the read began.
//
// That end is the high watermark: committed records may lie behind another producer's open
// transaction, which is awaited for Options::wait_seconds. Also notes the traces that retention and
// compaction leave. Errors: those of KafkaClient and of the visitor; a partition that stalls.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "outrider/model/kafka_record.h"
#include "verify/kafka_client.h"

namespace outrider::verify {

/// The record's views are valid during the call.
using RecordVisitor = std::function<Result<>(const KafkaRecord&, RecordPlace)>;

/// The states are in the order of `topics`, which are distinct.
Result<std::vector<TopicState>> scan_topics(const std::vector<std::string>& topics,
                                            const Options& options, KafkaClient& client,
                                            Activity& activity, const RecordVisitor& visit);

/// Aborted records and the markers that end transactions leave the same gaps as compaction does.
/// This reads the topics with gaps again, in a way that shows both, and keeps the gaps that remain.
Result<> rule_out_transactions(std::vector<TopicState>& topics, const ProducerSettings& settings,
                               const Options& options, Activity& activity);

}  // namespace outrider::verify
