// Makes time pass more slowly for a program that is started with this library in LD_PRELOAD.
//
// Under Valgrind a node runs about fifty times slower. Without this, it would run fifty times as
// many timers for each message, and the counts would depend on the speed of the machine.
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { FACTOR = 50 };

static long long nanoseconds(struct timespec time) { return time.tv_sec * 1000000000LL + time.tv_nsec; }

static struct timespec from_nanoseconds(long long count) {
    return (struct timespec){count / 1000000000, count % 1000000000};
}

static long long read_clock(clockid_t clock) {
    struct timespec time;
    syscall(SYS_clock_gettime, clock, &time);
    return nanoseconds(time);
}

static long long origins[CLOCK_BOOTTIME + 1];

__attribute__((constructor)) static void start(void) {
    for (clockid_t clock = 0; clock <= CLOCK_BOOTTIME; clock++) origins[clock] = read_clock(clock);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock < 0 || clock > CLOCK_BOOTTIME) return syscall(SYS_clock_gettime, clock, time);
    *time = from_nanoseconds(origins[clock] + (read_clock(clock) - origins[clock]) / FACTOR);
    return 0;
}

int timerfd_settime(int timer, int flags, const struct itimerspec *next, struct itimerspec *old) {
    struct itimerspec real = *next;
    long long value = nanoseconds(next->it_value);
    long long origin = flags & TFD_TIMER_ABSTIME ? origins[CLOCK_MONOTONIC] : 0;
    if (value > origin && value - origin < 1000000000000LL) {
        real.it_value = from_nanoseconds(origin + (value - origin) * FACTOR);
    }
    return syscall(SYS_timerfd_settime, timer, flags, &real, old);
}
