// Makes each sync of a program that has this library in LD_PRELOAD take SYNC_DELAY microseconds longer.
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int delayed(long call, int descriptor) {
    int result = syscall(call, descriptor), code = errno;
    const char *delay = getenv("SYNC_DELAY");
    if (delay) usleep(atoi(delay));
    errno = code;
    return result;
}

int fsync(int descriptor) { return delayed(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return delayed(SYS_fdatasync, descriptor); }
