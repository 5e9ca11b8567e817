#define _GNU_SOURCE
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/timex.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "CWiber.h"

static uint64_t nanoseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

uint64_t wiber_monotonic_nanoseconds(void) { return nanoseconds(CLOCK_MONOTONIC); }

uint64_t wiber_wall_nanoseconds(void) { return nanoseconds(CLOCK_REALTIME); }

int64_t wiber_clock_error_microseconds(void) {
    struct timex state = {0};
    if (adjtimex(&state) < 0 || (state.status & STA_UNSYNC)) return -1;
    // The kernel caps the error at 16 s. Sandboxes report 0 without knowing anything.
    return state.maxerror > 0 && state.maxerror < 16000000 ? state.maxerror : -1;
}

int wiber_syncfs(int descriptor) { return syncfs(descriptor); }

int wiber_write_back(int descriptor, int64_t offset, int64_t count) {
    int flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    return sync_file_range(descriptor, offset, count, flags);
}

int64_t wiber_read_cached(int descriptor, void *bytes, size_t count, int64_t offset) {
    struct iovec part = {.iov_base = bytes, .iov_len = count};
    return preadv2(descriptor, &part, 1, offset, RWF_NOWAIT);
}

int wiber_skip_access_times(int descriptor) {
    int flags = fcntl(descriptor, F_GETFL);
    return flags < 0 ? -1 : fcntl(descriptor, F_SETFL, flags | O_NOATIME);
}

int wiber_lock(int descriptor) { return flock(descriptor, LOCK_EX | LOCK_NB); }

void wiber_trim_heap(void) { malloc_trim(0); }

void wiber_keep_buffers(int bytes) {
    mallopt(M_MMAP_THRESHOLD, bytes);
    mallopt(M_TRIM_THRESHOLD, bytes);
}

void wiber_name_thread(const char *name) { prctl(PR_SET_NAME, name); }

int wiber_signal_on_parent_death(int signal) { return prctl(PR_SET_PDEATHSIG, signal); }
