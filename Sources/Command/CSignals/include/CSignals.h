// The signal handlers, which are in C because Swift code may allocate and lock.
#pragma once

#include <stdbool.h>

/// Makes a fatal signal write `version` and a stack trace to standard error.
/// Each line starts with `prefix`. Call this once, before the server starts its threads.
void wiber_report_crashes(const char *version, const char *prefix);

/// Makes a crash append its report to the file at `path` too, if that file exists by then.
void wiber_copy_crashes_to(const char *path);

/// Makes SIGTERM, SIGINT and SIGUSR2 exit with status 0, until other handlers are installed.
void wiber_exit_on_stop(void);

/// Makes SIGINT, SIGTERM and SIGHUP write `line` to standard error, before they end the process.
/// A signal that is ignored, as under nohup, stays ignored. Call this once.
void wiber_explain_interruption(const char *line);

/// Leaves out that line, for as long as a command has changed nothing.
void wiber_silence_interruption(bool is_on);
