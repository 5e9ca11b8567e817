// Reports a fatal signal (docs/design/monitoring.md#crashes-and-pauses).
//
// The handler must not allocate, lock or use stdio, because the thread may have crashed inside any
// of those. Everything that needs them is prepared by `wiber_report_crashes`.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>
#include <unwind.h>

#include "CSignals.h"

enum { frames_max = 64, images_max = 64, report_seconds = 3, handler_stack_size = 64 << 10 };

static const char *const signal_names[NSIG] = {
    [SIGILL] = "SIGILL", [SIGTRAP] = "SIGTRAP", [SIGABRT] = "SIGABRT", [SIGBUS] = "SIGBUS",
    [SIGFPE] = "SIGFPE", [SIGSEGV] = "SIGSEGV", [SIGSYS] = "SIGSYS",
};
static struct sigaction previous_actions[NSIG];

/// The code of the program, whose name is empty, and of each shared library.
static struct image {
    const char *name;
    uintptr_t base, start, end;
} images[images_max];
static int image_count;

static char program_version[64], line_prefix[8];
static _Atomic(const char *) log_path;
static atomic_bool is_installed;
/// The signal of the first thread that has crashed, or 0.
static atomic_int fatal_signal;
/// The descriptor of standard error, or -1 if it is blocked.
static int errors = -1;

// MARK: Writing

static void write_text(int descriptor, const char *text) {
    if (descriptor < 0) return;
    while (write(descriptor, text, strlen(text)) < 0 && errno == EINTR) {}
}

/// The line so far. It is written in one piece, because other threads still log.
static char line[4000];
static size_t line_length;
/// Both lines without their prefix, for the log file.
static char report[2 * sizeof line];

static void add(const char *text) {
    while (*text && line_length < sizeof line - 2) line[line_length++] = *text++;
}

static void add_number(uintptr_t number, unsigned radix) {
    char digits[24] = {0};
    char *first = digits + sizeof digits - 1;
    do *--first = "0123456789abcdef"[number % radix];
    while (number /= radix);
    if (radix == 16) add("0x");
    add(first);
}

/// Adds an address as an offset in its file, because the kernel loads files at random addresses.
static void add_code_address(uintptr_t address) {
    for (const struct image *image = images; image < images + image_count; image++) {
        if (address < image->start || address >= image->end) continue;
        add(image->name);
        if (*image->name) add("+");
        add_number(address - image->base, 16);
        return;
    }
    add("unknown+");
    add_number(address, 16);
}

static void begin_line(const char *text) {
    line_length = 0;
    add(line_prefix);
    add(text);
}

static void end_line(void) {
    line[line_length] = '\n';
    line[line_length + 1] = 0;
    write_text(errors, line);
    strcat(report, line + strlen(line_prefix));
}

// MARK: The handler

static uintptr_t program_counter(const ucontext_t *context) {
#if defined(__x86_64__)
    return context->uc_mcontext.gregs[REG_RIP];
#else
    return context->uc_mcontext.pc;
#endif
}

static void write_heading(int number, const siginfo_t *info, const ucontext_t *context) {
    char thread[17] = {0};
    prctl(PR_GET_NAME, thread);
    begin_line("wiber: crashed signal=");
    add(signal_names[number]);
    add(" version=");
    add(program_version);
    add(" unix_time=");
    add_number(time(NULL), 10);
    add(" thread=");
    add(thread);
    add(" at=");
    add_code_address(program_counter(context));
    if (info->si_code == SI_USER) {
        add(" sent_by_pid=");
        add_number(info->si_pid, 10);
    } else if (info->si_code > 0 && (number == SIGSEGV || number == SIGBUS)) {
        add(" accessed=");
        add_number((uintptr_t)info->si_addr, 16);
    }
    end_line();
}

static _Unwind_Reason_Code add_frame(struct _Unwind_Context *frame, void *counter) {
    int *count = counter, is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
    // The frames before the interrupted one are those of the handler.
    if (address == 0 || (*count == 0 && !is_interrupted)) return _URC_NO_REASON;
    add(" ");
    // A return address follows its call, and may already belong to the next function.
    add_code_address(is_interrupted ? address : address - 1);
    return ++*count < frames_max ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static void give_up(int number) { _exit(128 + fatal_signal); }

/// Bounds the report, because a crashed node must end even if its disk hangs.
static void set_deadline(void) {
    sigset_t alarms;
    sigemptyset(&alarms);
    sigaddset(&alarms, SIGALRM);
    signal(SIGALRM, give_up);
    pthread_sigmask(SIG_UNBLOCK, &alarms, NULL);
    alarm(report_seconds);
}

static void handle(int number, siginfo_t *info, void *context) {
    int none = 0, frame_count = 0;
    if (!atomic_compare_exchange_strong(&fatal_signal, &none, number)) {
        while (true) pause();
    }
    set_deadline();
    // A full pipe must not keep the report out of the log file.
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&output, 1, 500) != 0) errors = STDERR_FILENO;
    // The heading is written first, because a corrupt stack can end the process in the unwinder.
    write_heading(number, info, context);
    begin_line("wiber: stack");
    _Unwind_Backtrace(add_frame, &frame_count);
    end_line();
    // The file comes last, because its disk may hang.
    if (log_path) write_text(open(log_path, O_WRONLY | O_APPEND | O_CLOEXEC), report);

    // The first process of a container ignores a signal that it raises.
    if (getpid() == 1) give_up(number);
    alarm(0);
    for (int other = 1; other < NSIG; other++) {
        if (signal_names[other]) sigaction(other, &previous_actions[other], NULL);
    }
    // This is delivered after the return, so a core dump shows the place of the crash.
    raise(number);
}

// MARK: Preparation

static int add_image(struct dl_phdr_info *file, size_t size, void *unused) {
    for (int index = 0; index < file->dlpi_phnum && image_count < images_max; index++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[index];
        if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_X)) continue;
        uintptr_t start = file->dlpi_addr + segment->p_vaddr;
        images[image_count++] = (struct image){
            basename(file->dlpi_name), file->dlpi_addr, start, start + segment->p_memsz};
    }
    return 0;
}

void wiber_report_crashes(const char *version, const char *prefix) {
    snprintf(program_version, sizeof program_version, "%s", version);
    snprintf(line_prefix, sizeof line_prefix, "%s", prefix);
    dl_iterate_phdr(add_image, NULL);
    // The unwinder initializes itself in its first call, which is not safe in a handler.
    _Unwind_Backtrace(add_frame, &(int){0});
    static char stack[handler_stack_size];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    is_installed = true;
    struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigfillset(&action.sa_mask);
    for (int number = 1; number < NSIG; number++) {
        if (!signal_names[number]) continue;
        struct sigaction *previous = &previous_actions[number];
        sigaction(number, &action, previous);
        if (previous->sa_handler == SIG_IGN) previous->sa_handler = SIG_DFL;
    }
}

void wiber_copy_crashes_to(const char *path) { log_path = strdup(path); }

// MARK: Threads

struct thread_start {
    void *(*function)(void *);
    void *argument;
};

/// Sets the start of the thread's stack aside for the handler, which then survives an overflow.
static void *run_thread(void *allocated) {
    struct thread_start start = *(struct thread_start *)allocated;
    free(allocated);
    char stack[handler_stack_size];
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    void *result = start.function(start.argument);
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    return result;
}

/// Wraps the C library's function, because Dispatch has no hook for the threads that it starts.
int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*function)(void *),
                   void *argument) {
    __typeof__(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
    size_t size = SIZE_MAX;
    if (attributes) pthread_attr_getstacksize(attributes, &size);
    if (!is_installed || size < 4 * handler_stack_size) {
        return create(thread, attributes, function, argument);
    }
    struct thread_start *start = malloc(sizeof *start);
    if (!start) return EAGAIN;
    *start = (struct thread_start){function, argument};
    int code = create(thread, attributes, run_thread, start);
    if (code != 0) free(start);
    return code;
}
