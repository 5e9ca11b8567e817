// Publishes to streams, checks every acknowledgement, and prints the result as JSON.
//
//     publisher PORT SUBJECT TOPICS CONNECTIONS WINDOW SIZE RATE SECONDS MESSAGES
//
// Messages go to SUBJECT.000, SUBJECT.001 and so on in turn, until SECONDS or MESSAGES is reached.
// One thread serves all connections, because the generator shares its cores with the servers.
//
// With a RATE above 0, one connection sends on a fixed schedule. Latency then counts from the time
// at which a message was due, so a stall also counts against the messages that it holds back. This
// corrects for coordinated omission.
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { BLOCK = 64 << 10, TOPIC_DIGITS = 3, NUMBER_DIGITS = 9, PATIENCE_SECONDS = 20 };

struct connection {
    int socket;
    bool is_ready;
    long sent, acknowledged;
    double sent_at;
    // `output` holds `capacity` publishes of `length` bytes. Only their digits change.
    char *output;
    long capacity, length, topic_offset, number_offset, written, filled;
    char input[4 * BLOCK];
    long received;
};

static long topics, window, size, limit, sent, acknowledged;
static double rate, start, *latencies;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec * 1e-9;
}

static void *allocate(size_t count, size_t each) {
    void *memory = calloc(count, each);
    if (!memory) err(1, "cannot allocate memory");
    return memory;
}

static void put_digits(char *text, int count, long value) {
    for (; count > 0; value /= 10) text[--count] = '0' + value % 10;
}

// Parses the digits that end just before `end`.
static long number_before(const char *end) {
    long value = 0;
    for (long unit = 1; *--end >= '0' && *end <= '9'; unit *= 10) value += (*end - '0') * unit;
    return value;
}

static void take_acknowledgement(struct connection *c, char *line, char *body, long length, double at) {
    if (length < 9 || memcmp(body, "{\"stream\"", 9) || body[length - 2] > '9' ||
        number_before(body + length - 1) == 0)
        errx(1, "a message was not stored: %.*s", (int)length, body);
    if (latencies) {
        double due = rate ? start + number_before(strchr(line + 4, ' ')) / rate : c->sent_at;
        latencies[acknowledged] = at - due;
    }
    c->acknowledged++;
    acknowledged++;
}

// A run ends long before a server gives up on its pings, so they are not answered.
static void receive(struct connection *c) {
    long count = recv(c->socket, c->input + c->received, sizeof c->input - c->received, 0);
    if (count <= 0) errx(1, "the server closed the connection");
    double at = now();
    char *line = c->input, *end = line + c->received + count, *next;
    for (; (next = memchr(line, '\n', end - line)); line = next + 1) {
        if (*line == '-') errx(1, "%.*s", (int)(next - line), line);
        if (!memcmp(line, "PONG", 4)) c->is_ready = true;
        if (*line != 'M' && *line != 'H') continue;
        long length = number_before(next - 1);
        if (end - next < length + 3) break;
        take_acknowledgement(c, line, next + 1, length, at);
        next += length + 2;
    }
    c->received = end - line;
    memmove(c->input, line, c->received);
}

static void open_connection(struct connection *c, int port, const char *subject, int id) {
    struct sockaddr_in address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {0}};
    c->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(c->socket, (void *)&address, sizeof address)) err(1, "cannot connect to %d", port);
    setsockopt(c->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    dprintf(c->socket,
            "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n"
            "SUB _INBOX.c%d.* 1\r\nPING\r\n", id);
    while (!c->is_ready) receive(c);

    char line[256];
    int used = c->topic_offset = sprintf(line, "PUB %.100s.", subject);
    c->number_offset = used += sprintf(line + used, "%0*d _INBOX.c%d.", TOPIC_DIGITS, 0, id);
    used += sprintf(line + used, "%0*d %ld\r\n", NUMBER_DIGITS, 0, size);
    c->length = used + size + 2;
    c->capacity = 4 * BLOCK / c->length + 1;
    c->output = allocate(c->capacity, c->length);
    for (long index = 0; index < c->capacity; index++) {
        char *payload = mempcpy(c->output + index * c->length, line, used);
        // Random bytes, so that no server gains from compression.
        for (long byte = 0; byte < size && index < window; byte++) payload[byte] = random();
        memcpy(payload + size, "\r\n", 2);
    }
}

static bool may_send(const struct connection *c, long due) {
    return sent < due && c->sent - c->acknowledged < window;
}

// Sends up to one buffer, and returns whether the connection has more to send.
static bool send_more(struct connection *c, long due) {
    if (c->written == c->filled) {
        c->written = c->filled = 0;
        for (long index = 0; index < c->capacity && may_send(c, due); index++) {
            put_digits(c->output + c->filled + c->topic_offset, TOPIC_DIGITS, sent++ % topics);
            put_digits(c->output + c->filled + c->number_offset, NUMBER_DIGITS, c->sent++);
            c->filled += c->length;
        }
        if (!c->filled) return false;
        c->sent_at = now();
    }
    long count = send(c->socket, c->output + c->written, c->filled - c->written,
                      MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0 && errno != EAGAIN) err(1, "cannot send");
    if (count > 0) c->written += count;
    return c->written < c->filled || may_send(c, due);
}

static void run(struct connection *connections, int count, double seconds) {
    struct pollfd *sockets = allocate(count, sizeof *sockets);
    double heard_at = start = now();
    for (;;) {
        double time = now();
        if (!rate && sent > 0 && time - start >= seconds) limit = sent;
        if (acknowledged >= limit) return;
        if (time - heard_at > PATIENCE_SECONDS)
            errx(1, "only %ld of %ld messages were acknowledged", acknowledged, sent);
        long due = rate ? (long)((time - start) * rate) + 1 : limit;
        for (int index = 0; index < count; index++) {
            bool has_more = send_more(&connections[index], due < limit ? due : limit);
            sockets[index].fd = connections[index].socket;
            sockets[index].events = has_more ? POLLIN | POLLOUT : POLLIN;
        }
        // The kernel's timer slack adds about 50 µs to the 50 µs between scheduled sends.
        ppoll(sockets, count, &(struct timespec){rate ? 0 : 1, 50000}, NULL);
        for (int index = 0; index < count; index++) {
            if (!(sockets[index].revents & ~POLLOUT)) continue;
            receive(&connections[index]);
            heard_at = time;
        }
    }
}

static int ascending(const void *left, const void *right) {
    return (*(double *)left > *(double *)right) - (*(double *)left < *(double *)right);
}

int main(int argc, char **argv) {
    if (argc != 10) errx(2, "needs PORT SUBJECT TOPICS CONNECTIONS WINDOW SIZE RATE SECONDS MESSAGES");
    int count = atoi(argv[4]);
    double seconds = atof(argv[8]);
    topics = atol(argv[3]);
    window = atol(argv[5]);
    size = atol(argv[6]);
    rate = atof(argv[7]);
    limit = rate ? (long)(rate * seconds) + 1 : atol(argv[9]);
    if (count == 1 && (rate || window == 1)) latencies = allocate(limit, sizeof *latencies);
    struct connection *connections = allocate(count, sizeof *connections);
    for (int id = 0; id < count; id++) open_connection(&connections[id], atoi(argv[1]), argv[2], id);

    run(connections, count, seconds);

    printf("{\"messages\":%ld,\"rate\":%f", sent, sent / (now() - start));
    if (latencies) {
        qsort(latencies, sent, sizeof *latencies, ascending);
        printf(",\"p50\":%f,\"p99\":%f,\"p99.9\":%f", latencies[sent / 2] * 1e6,
               latencies[sent * 99 / 100] * 1e6, latencies[sent * 999 / 1000] * 1e6);
    }
    puts("}");
}
