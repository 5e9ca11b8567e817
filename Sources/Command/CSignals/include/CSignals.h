// The signal handlers of a server, which are in C because Swift code may allocate and lock.
#pragma once

/// Makes a fatal signal write `version` and a stack trace to standard error.
/// Each line starts with `prefix`. Call this once, before the server starts its threads.
void wiber_report_crashes(const char *version, const char *prefix);

/// Makes a crash append its report to the file at `path` too, if that file exists by then.
void wiber_copy_crashes_to(const char *path);

/// Makes SIGTERM, SIGINT and SIGUSR2 exit with status 0, until other handlers are installed.
void wiber_exit_on_stop(void);
