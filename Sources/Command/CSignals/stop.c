#define _GNU_SOURCE
#include <signal.h>
#include <unistd.h>

#include "CSignals.h"

static void stop(int number) { _exit(0); }

void wiber_exit_on_stop(void) {
    signal(SIGTERM, stop);
    signal(SIGINT, stop);
    signal(SIGUSR2, stop);
}
