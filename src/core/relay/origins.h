// RowOrigin and LetterOrigin supply the deduplication id of a row or a retried dead letter.
//
// If two different records share an id, the broker drops one, whereas a resend under a new id is
// only a duplicate. So an id includes everything that may differ. It is built from the source row,
// because a mapped record may depend on the time or the process. Both classes are views for one
// EventSink::produce() call. Pure. Rules: docs/reference/delivery.md, "Deduplication ids".
#pragma once

#include "core/model/dead_letter.h"
#include "core/ports/sink.h"
#include "core/ports/source.h"
#include "core/relay/open_transaction.h"

namespace outrider {

/// Supplies the deduplication id of the row that was last read from `source`.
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

/// Supplies the deduplication id of one attempt to resend a dead letter.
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
