// What a good look at the catalog means for the coverage: it goes on, or it begins anew.
//
// These are all the premises of "known to be published" that concern the stream. Those that concern
// the time column are in published_rows.h. Pure.
#pragma once

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// What the catalog watch knows about a look besides its facts.
struct LookCircumstances {
  bool missed = false;    ///< It has reported a doubt or a gap.
  bool recorded = false;  ///< The event trigger's log holds all DDL since the look before.
  bool fresh = false;     ///< It is the first look, and no relay has read the slot yet.
  bool snapshot = false;  ///< The slot was just made, and all older rows are published first.
};

/// `before`: as the look before left it, in this process or in an earlier one.
Coverage coverage_after_look(const CatalogState& before, const CatalogFacts& seen,
                             const CatalogRules& rules, const LookCircumstances& look);

}  // namespace outrider
