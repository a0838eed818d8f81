// RowOrigin and LetterOrigin: what names a record for a broker that removes duplicates.
//
// Two records with one name are a lost event, and one record with two names only a duplicate, so a
// name holds whatever may differ. It is made of the row as it came: a record may carry the time or
// the process that mapped it. Views, for one call of EventSink::produce(). Pure.
// Rules: docs/DELIVERY.md, "Deduplication ids".
#pragma once

#include "outrider/model/dead_letter.h"
#include "outrider/ports/sink.h"
#include "outrider/ports/source.h"
#include "outrider/relay/open_transaction.h"

namespace outrider {

/// Of the row that `source` gave last.
class RowOrigin final : public RecordOrigin {
 public:
  RowOrigin(const ChangeSource& source, const OpenTransaction& transaction,
            const PendingChange& row, const RowPlace& place)
      : source_(source), transaction_(transaction), row_(row), place_(place) {}

  void describe(const Part& part) const override;

 private:
  const ChangeSource& source_;
  const OpenTransaction& transaction_;
  const PendingChange& row_;
  const RowPlace& place_;
};

/// Of one attempt to send a dead letter again.
class LetterOrigin final : public RecordOrigin {
 public:
  LetterOrigin(const SlotIdentity& slot, const StoredLetter& letter)
      : slot_(slot), letter_(letter) {}

  void describe(const Part& part) const override;

 private:
  const SlotIdentity& slot_;
  const StoredLetter& letter_;
};

}  // namespace outrider
