// SPDX-License-Identifier: MIT
// ps, pgrep and pkill are one module, because every isolated sandbox loads each module.

// Returns a process's arguments with spaces between them. The next call overwrites the text.
const char *command_line_of(struct process_description *process);

// Runs the command `name`, which is pgrep or pkill.
int pgrep_main(const char *name, int argc, char **argv);
