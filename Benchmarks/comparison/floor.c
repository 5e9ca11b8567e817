// The floor: a server that only writes what it receives, syncs it on a majority, and acknowledges it.
// It has no topics, IDs, checksums, readers or recovery, and understands only the load generator.
//
//     floor follower PORT
//     floor leader PORT [FOLLOWER_PORT FOLLOWER_PORT]
//
// Each process keeps its log in an unnamed file of the current directory.
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { PAGE = 4096, INPUT_SIZE = 2 << 20, BATCH_SIZE = 16 << 20, LOG_SIZE = 64 << 20, EVENTS_MAX = 512 };

struct client {
    int socket;
    long input_length, output_length;
    // An acknowledgement is less than four times as long as the shortest publish.
    char input[INPUT_SIZE], output[4 * INPUT_SIZE];
};

// The publishes that share a sync. A follower receives the length and the used bytes.
static struct {
    long length;
    char bytes[BATCH_SIZE];
} batch;

static int log_file, follower_count;
static struct pollfd followers[2];

// The log is filled in advance and then overwritten, so that a sync changes no metadata.
// Larger writes would create larger pages in the cache, which make small syncs slower.
static void create_log(void) {
    log_file = open(".", O_TMPFILE | O_WRONLY, 0600);
    if (log_file < 0) err(1, "cannot create the log");
    for (long page = 0; page < LOG_SIZE / PAGE; page++)
        if (write(log_file, batch.bytes, PAGE) != PAGE) err(1, "cannot fill the log");
    if (fsync(log_file)) err(1, "cannot sync the log");
}

static void store_batch(void) {
    static long page;
    if (page * PAGE + batch.length > LOG_SIZE) page = 0;
    if (pwrite(log_file, batch.bytes, batch.length, page * PAGE) != batch.length) err(1, "cannot write");
    if (fdatasync(log_file)) err(1, "cannot sync the log");
    page += (batch.length + PAGE - 1) / PAGE;
}

// Applies `bind` or `connect` to a new socket, and returns it or -1. Accepted sockets inherit its options.
static int open_socket(const char *port, __typeof__(bind) attach) {
    struct sockaddr_in address = {AF_INET, htons(atoi(port)), {htonl(INADDR_LOOPBACK)}, {0}};
    int result = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    setsockopt(result, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(result, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (!attach(result, (void *)&address, sizeof address)) return result;
    close(result);
    return -1;
}

static void add_follower(const char *port) {
    int socket;
    while ((socket = open_socket(port, connect)) < 0) usleep(10000);
    followers[follower_count++] = (struct pollfd){socket, POLLIN, 0};
}

static bool read_exactly(int socket, void *bytes, long length) {
    return recv(socket, bytes, length, MSG_WAITALL) == length;
}

// Confirms each batch with one byte.
static void follow(int leader) {
    while (read_exactly(leader, &batch.length, sizeof batch.length)
           && read_exactly(leader, batch.bytes, batch.length)) {
        store_batch();
        send(leader, "+", 1, 0);
    }
}

// Returns once the leader and, if there are any, one of the followers have synced the batch.
static void commit_batch(void) {
    static long unconfirmed[2];
    long length = sizeof batch.length + batch.length;
    for (int index = 0; index < follower_count; index++) {
        if (send(followers[index].fd, &batch, length, 0) != length) err(1, "cannot replicate");
        unconfirmed[index]++;
    }
    store_batch();
    while (unconfirmed[0] && unconfirmed[1]) {
        poll(followers, follower_count, -1);
        for (int index = 0; index < follower_count; index++) {
            if (!followers[index].revents) continue;
            char confirmations[PAGE];
            long count = read(followers[index].fd, confirmations, sizeof confirmations);
            if (count < 1) errx(1, "a follower has exited");
            unconfirmed[index] -= count;
        }
    }
    batch.length = 0;
}

static void queue_output(struct client *c, const char *bytes, long length) {
    memcpy(c->output + c->output_length, bytes, length);
    c->output_length += length;
}

// Handles one NATS operation, and returns its length, or 0 if it is incomplete.
static long handle_operation(struct client *c, const char *start, long available) {
    const char *line_end = memchr(start, '\n', available);
    if (!line_end) return 0;
    long length = line_end + 1 - start;
    if (!strncmp(start, "PING", 4)) queue_output(c, "PONG\r\n", 6);
    if (strncmp(start, "HPUB ", 5)) return length;

    // HPUB <subject> <reply subject> <header bytes> <total bytes>
    length += atol(memrchr(start, ' ', length)) + 2;
    if (length > available) return 0;
    memcpy(batch.bytes + batch.length, start, length);
    batch.length += length;
    const char *reply = strchr(start + 5, ' ') + 1, *rest = " 1 26\r\n{\"stream\":\"floor\",\"seq\":1}\r\n";
    queue_output(c, "MSG ", 4);
    queue_output(c, reply, strchr(reply, ' ') - reply);
    queue_output(c, rest, strlen(rest));
    return length;
}

// Returns false if the client has disconnected.
static bool receive(struct client *c) {
    long count = read(c->socket, c->input + c->input_length, INPUT_SIZE - c->input_length);
    if (count < 1) return false;
    c->input_length += count;
    const char *next = c->input;
    for (long length; (length = handle_operation(c, next, c->input_length)); next += length)
        c->input_length -= length;
    memmove(c->input, next, c->input_length);
    return true;
}

static void watch(int poller, int socket, struct client *c) {
    if (epoll_ctl(poller, EPOLL_CTL_ADD, socket, &(struct epoll_event){EPOLLIN, {.ptr = c}}))
        err(1, "cannot watch a socket");
}

static void lead(int listener) {
    int poller = epoll_create1(0);
    watch(poller, listener, NULL);
    for (;;) {
        struct epoll_event events[EVENTS_MAX];
        struct client *waiting[EVENTS_MAX];
        int event_count = epoll_wait(poller, events, EVENTS_MAX, -1), waiting_count = 0;
        for (int index = 0; index < event_count && batch.length + INPUT_SIZE <= BATCH_SIZE; index++) {
            struct client *c = events[index].data.ptr;
            if (!c) {
                if (!(c = malloc(sizeof *c))) err(1, "cannot allocate memory");
                c->input_length = c->output_length = 0;
                c->socket = accept(listener, NULL, NULL);
                watch(poller, c->socket, c);
            } else if (!receive(c)) {
                close(c->socket);
                free(c);
            } else if (c->output_length) {
                waiting[waiting_count++] = c;
            }
        }
        if (batch.length) commit_batch();
        for (int index = 0; index < waiting_count; index++) {
            struct client *c = waiting[index];
            send(c->socket, c->output, c->output_length, MSG_NOSIGNAL);
            c->output_length = 0;
        }
    }
}

int main(int argc, char **argv) {
    if (argc != 3 && argc != 5) errx(2, "usage: floor leader|follower PORT [FOLLOWER_PORT FOLLOWER_PORT]");
    create_log();
    for (int index = 3; index < argc; index++) add_follower(argv[index]);
    int listener = open_socket(argv[2], bind);
    if (listener < 0 || listen(listener, EVENTS_MAX)) err(1, "cannot listen on port %s", argv[2]);
    if (!strcmp(argv[1], "leader")) lead(listener);
    else follow(accept(listener, NULL, NULL));
}
