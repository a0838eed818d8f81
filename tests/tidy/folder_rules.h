// The rules that keep the folders of src a design: no cycles, and commands that stand side by side.
//
// Like those of tidy_rules.h, they are pure functions over the text of files.
#pragma once

#include <vector>

#include "tidy/tidy_rules.h"

namespace outrider::tidy {

/// No folder of src includes a sibling that includes it in turn, directly or through others.
Findings check_folder_cycles(const std::vector<SourceFile>& files);

/// A command includes only commands/shared, and the few commands that it builds on.
Findings check_command_includes(const SourceFile& file);

/// include/ has only what users compile against.
Findings check_public_headers(const SourceFile& file);

}  // namespace outrider::tidy
