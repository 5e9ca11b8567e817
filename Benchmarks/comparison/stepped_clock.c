// Lets lockstep.py control the clocks and the syncs of a node that has this library in LD_PRELOAD.
//
// The file CLOCK_FILE has two 64-bit numbers: the wall time and the monotonic time, in nanoseconds.
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { SECOND = 1000000000 };

static const volatile int64_t *times;

static int open_clock_file(void) {
    const char *path = getenv("CLOCK_FILE");
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) errx(1, "cannot open CLOCK_FILE");
    return file;
}

__attribute__((constructor)) static void start(void) {
    times = mmap(NULL, 2 * sizeof *times, PROT_READ, MAP_SHARED, open_clock_file(), 0);
    if (times == MAP_FAILED) err(1, "cannot map CLOCK_FILE");
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (!times) start();
    int64_t value = times[clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE];
    *time = (struct timespec){value / SECOND, value % SECOND};
    return 0;
}

// Every timer takes a tenth of a real second, and the event loop then checks its deadlines. A shorter
// timer would keep the loop busy while the clock stands still.
int timerfd_settime(int timer, int flags, const struct itimerspec *next, struct itimerspec *old) {
    (void)flags;
    struct itimerspec real = {0};
    if (next->it_value.tv_sec || next->it_value.tv_nsec) real.it_value.tv_nsec = SECOND / 10;
    return syscall(SYS_timerfd_settime, timer, 0, &real, old);
}

// A sync lasts for as long as the file is locked, so the speed of the disk does not shape the batches.
int fdatasync(int descriptor) {
    (void)descriptor;
    int file = open_clock_file();
    flock(file, LOCK_SH);
    return close(file);
}
