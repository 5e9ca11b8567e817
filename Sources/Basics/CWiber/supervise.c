// Starts programs that cannot outlive this process (docs/design/jobs.md#the-supervisor-of-programs).
// It is in C because Swift code cannot run between a fork and an exec.
#define _GNU_SOURCE
#include "CWiber.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static sigset_t block_signals(void) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    return before;
}

/// Runs in the memory of `parent`, and returns only if it fails.
static void become_program(const char *path, char *const *words, char *const *variables,
                           const int *streams, pid_t parent) {
    if (setsid() < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0) return;
    if (getppid() != parent) _exit(127);
    for (int stream = 0; stream <= STDERR_FILENO; stream++) {
        if (dup2(streams[stream], stream) < 0) return;
    }
    closefrom(STDERR_FILENO + 1);
    struct sigaction standard = {.sa_handler = SIG_DFL};
    for (int number = 1; number < NSIG; number++) sigaction(number, &standard, NULL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execve(path, words, variables);
}

int wiber_start_session(const char *path, char *const *words, char *const *variables,
                        const int *streams, int *session) {
    volatile int error = 0;
    pid_t parent = getpid();
    // A handler of the parent must not run in the child.
    sigset_t before = block_signals();
    pid_t id = vfork();
    if (id == 0) {
        *(volatile int *)session = getpid();
        become_program(path, words, variables, streams, parent);
        error = errno;
        _exit(127);
    }
    if (id < 0) error = errno;
    if (id > 0 && error != 0) waitpid(id, NULL, 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

void wiber_signal_sessions(const int *sessions, int count, int signal) {
    for (int index = 0; index < count; index++) kill(-sessions[index], signal);
    DIR *processes = count > 0 ? opendir("/proc") : NULL;
    if (processes == NULL) return;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t id = atoi(entry->d_name);
        pid_t session = id > 0 ? getsid(id) : -1;
        for (int index = 0; index < count; index++) {
            if (sessions[index] != session) continue;
            pid_t group = getpgid(id);
            // A signal to a group also reaches a child that is being forked.
            if (group > 1 && group != session) kill(signal == SIGKILL ? -group : id, signal);
        }
    }
    closedir(processes);
}

int wiber_start_guardian(int lifeline, int *sessions, int capacity) {
    sigset_t before = block_signals();
    pid_t id = fork();
    if (id != 0) {
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        return id;
    }
    // A kill by the parent's process group or by its name must miss the guardian.
    setsid();
    prctl(PR_SET_NAME, "job-guardian");
    dup2(lifeline, STDIN_FILENO);
    closefrom(STDIN_FILENO + 1);
    char byte;
    while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR) {}
    int count = 0;
    for (int index = 0; index < capacity; index++) {
        if (sessions[index] > 1) sessions[count++] = sessions[index];
    }
    // The second pass finds the groups that were created during the first.
    for (int pass = 0; pass < 2; pass++) wiber_signal_sessions(sessions, count, SIGKILL);
    _exit(0);
}

int wiber_adopt_orphans(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1); }

int wiber_await_ended_child(void) {
    siginfo_t details;
    while (waitid(P_ALL, 0, &details, WEXITED | WNOWAIT) < 0) {
        if (errno != EINTR) return -1;
    }
    return details.si_pid;
}
