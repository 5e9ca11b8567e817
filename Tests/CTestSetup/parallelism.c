#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

// A plain `swift test` would start all tests at once. A test that awaits a socket would then resume
// only after thousands of others, long after its deadline. This allows one test for each core.
// ./dev selects the tests of each process itself.
__attribute__((constructor)) static void limit_parallel_tests(void) {
    if (getenv("WIBER_BINARY") != NULL) return;
    char cores[24];
    snprintf(cores, sizeof cores, "%ld", sysconf(_SC_NPROCESSORS_ONLN));
    setenv("SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH", cores, 0);
}
