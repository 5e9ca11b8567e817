// Runs a program, and delays each of its calls of fsync and fdatasync. Needs Linux 5.19.
//
//     slow_sync MICROSECONDS PROGRAM [ARGUMENT ...]
//
// A seccomp filter holds the calls. A preloaded library would miss those of a Go program.
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { CONCURRENT_SYNCS_MAX = 32 };

static int listener, delay;

static void hold_syncs(void) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    // Without the second flag, a signal would restart the delay.
    int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
    if (listener < 0) err(1, "cannot install a seccomp filter");
}

static _Noreturn void *release_syncs(void *unused) {
    (void)unused;
    // Only one thread listens at a time, because a sync would wake all listeners.
    static pthread_mutex_t listening = PTHREAD_MUTEX_INITIALIZER;
    for (;;) {
        struct seccomp_notif call = {0};
        pthread_mutex_lock(&listening);
        int failed = ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call);
        pthread_mutex_unlock(&listening);
        if (failed) continue;
        usleep(delay);
        struct seccomp_notif_resp reply = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
    }
}

int main(int argc, char **argv) {
    if (argc < 3) errx(2, "usage: slow_sync MICROSECONDS PROGRAM [ARGUMENT ...]");
    delay = atoi(argv[1]);
    hold_syncs();
    // The program keeps this process ID, so that the caller can observe and stop it.
    pid_t program = getpid(), child = fork();
    if (child < 0) err(1, "cannot fork");
    if (child) {
        execvp(argv[2], argv + 2);
        err(1, "cannot run %s", argv[2]);
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != program) return 0;
    prctl(PR_SET_TIMERSLACK, 1);
    for (int count = 1; count < CONCURRENT_SYNCS_MAX; count++)
        if (pthread_create(&(pthread_t){0}, NULL, release_syncs, NULL)) errx(1, "cannot start a thread");
    release_syncs(NULL);
}
