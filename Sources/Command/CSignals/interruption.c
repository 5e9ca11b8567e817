#define _GNU_SOURCE
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "CSignals.h"

static const char *explanation;
static volatile sig_atomic_t is_silent;

static void explain(int number) {
    // A second signal must end a process whose standard error blocks.
    signal(number, SIG_DFL);
    sigset_t own;
    sigemptyset(&own);
    sigaddset(&own, number);
    sigprocmask(SIG_UNBLOCK, &own, NULL);
    if (!is_silent) {
        ssize_t ignored = write(STDERR_FILENO, explanation, strlen(explanation));
        (void)ignored;
    }
    // A shell stops its script only if the command has died of the signal.
    raise(number);
    // The first process of a container ignores that signal.
    _exit(128 + number);
}

void wiber_explain_interruption(const char *line) {
    explanation = strdup(line);
    if (explanation == NULL) return;
    const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    for (size_t index = 0; index < sizeof numbers / sizeof numbers[0]; index++) {
        if (signal(numbers[index], explain) == SIG_IGN) signal(numbers[index], SIG_IGN);
    }
}

void wiber_silence_interruption(bool is_on) { is_silent = is_on; }
