// Check: one numbered question of `outrider doctor`, its verdict and what repairs it.
//
// A number keeps its meaning for good (doctor --list prints them); a check that is
// given up leaves a gap. The tables below are in the order of the report. Judges are pure: facts
// in, outcome out; what could not be asked because something before it failed is not applicable and
// says so.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sinks/driver/doctor_outcome.h"

namespace outrider {

struct DoctorInput;

/// What must have been reached for a check to run; otherwise it is skipped.
enum class Needs : std::uint8_t { nothing, server, slot };

inline constexpr char kNoServer[] = "not checked: the server was not reached (check 10)";
inline constexpr char kNoSlot[] = "there is no slot yet (check 30)";

inline constexpr int kConfigurationCheck = 1;
inline constexpr int kRelayCheck = 5;

struct CheckRow {
  int number;
  const char* group;
  const char* name;
  Outcome (*judge)(const DoctorInput&);
  Needs needs = Needs::nothing;
};

std::span<const CheckRow> configuration_checks();
std::span<const CheckRow> relay_checks();
std::span<const CheckRow> server_checks();
std::span<const CheckRow> slot_checks();
std::span<const CheckRow> outbox_checks();
std::span<const CheckRow> neighbour_checks();
std::span<const CheckRow> checkpoint_checks();
std::span<const CheckRow> receipt_checks();
std::span<const CheckRow> recovery_checks();
std::span<const CheckRow> pause_checks();
std::span<const CheckRow> gap_checks();
std::span<const CheckRow> unread_slot_checks();
std::span<const CheckRow> owner_checks();

/// All of them, in the order of the report.
std::vector<Check> all_checks();

/// Every check but those of other sinks, whatever the ones before it say.
std::vector<Check> judge_all(const DoctorInput& input);

}  // namespace outrider
