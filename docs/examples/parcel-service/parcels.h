// The service's logic: each change and its event are written in one transaction.
#pragma once

#include <outrider/client/emit.h>

#include <set>
#include <string>
#include <vector>

namespace tracking {

/// Notes that the parcels have reached the depot. They come sorted, so that two transactions lock
/// their rows in the same order, and do not deadlock.
inline void scan(PGconn* database, const std::string& depot, const std::set<std::string>& parcels) {
  outrider::run_sql(database, "BEGIN");
  std::vector<outrider::OutgoingEvent> events;
  for (const std::string& parcel : parcels) {
    // The row's lock comes first, so that one parcel's events are written one after the other.
    const outrider::SqlResult row = outrider::run_sql(
        database,
        "INSERT INTO parcels VALUES ($1, $2, 1) ON CONFLICT (id)"
        " DO UPDATE SET depot = $2, scans = parcels.scans + 1 RETURNING to_json(parcels)",
        {parcel, depot});
    events.push_back({"ParcelScanned", parcel, PQgetvalue(row.get(), 0, 0)});
  }
  outrider::emit_events(database, events);
  outrider::run_sql(database, "COMMIT");
}

}  // namespace tracking
