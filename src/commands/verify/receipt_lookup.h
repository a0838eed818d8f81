// ReceiptLookup tells which of the rows that Kafka lacks have a receipt or polling's mark.
//
// This separates records that Kafka has dropped, or has in the topic of a former route, from events
// that were never sent. Rows are looked up in batches, so a check without findings asks nothing.
// Calls block, and return the errors of the database and of the visitor. The constructor's
// arguments must outlive the object.
#pragma once

#include <functional>
#include <vector>

#include "commands/verify/topic_check.h"

namespace outrider::verify {

class ReceiptLookup {
 public:
  using Visitor = std::function<Result<>(const Row&, Verdict, const Mismatch&, bool is_published)>;

  ReceiptLookup(const PipelineConfig& config, const TopicCheck& check, Activity& activity,
                Visitor visit);

  Result<> add(const Row& row, Verdict verdict, const Mismatch& mismatch, const EventFacts& facts);
  /// Visits the rows that still wait, in the order of add().
  Result<> flush();

 private:
  struct Waiting {
    Row row;
    Verdict verdict;
    Mismatch mismatch;
    EventFacts facts;
  };

  Result<> look_up(const TableReceipts& receipts, const std::vector<Waiting*>& rows);

  const TopicCheck& check_;
  Database database_;
  const Visitor visit_;
  std::vector<Waiting> waiting_;
};

}  // namespace outrider::verify
