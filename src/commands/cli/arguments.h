// Arguments: the words of the command line, with what may be secret taken out of the process list.
//
// Every user of a machine can read the command line of every process (/proc/PID/cmdline), which is
// the memory of argv itself. It is still better to give secrets as ${file:…}: for a moment at the
// start the words are there to be seen. The table of options says what is secret.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace outrider {

/// The words behind the program's name. In `argv` values that may be secret become asterisks.
std::vector<std::string> take_arguments(int argc, char** argv);

/// How many of the last characters of a word are its value and may be secret.
std::size_t secret_tail(std::string_view word, std::string_view word_before);

/// A descriptor below 3 that is closed would become a socket's, and get what is meant for people.
void open_standard_descriptors();

}  // namespace outrider
