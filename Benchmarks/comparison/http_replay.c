// Sends prepared HTTP requests on many connections, each of which waits for its response.
//
// Usage: http_replay PORT CONNECTIONS REQUESTS RESPONSES
//
// A zero byte ends each request in the file REQUESTS. The responses go to the file RESPONSES after
// the measurement. The output is the time in seconds. The program parses nothing but the length of a
// response, so its work is the same for every API.

#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { RESPONSE_LENGTH_MAX = 65536, EVENTS_MAX = 256, PATIENCE_MILLISECONDS = 30000 };

struct connection {
    int socket;
    size_t length;
    char input[RESPONSE_LENGTH_MAX + 1];
};

static char *next_request, *end_of_requests;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void load_requests(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file || fseek(file, 0, SEEK_END)) err(1, "%s", path);
    size_t length = ftell(file);
    rewind(file);
    next_request = malloc(length);
    if (!next_request || fread(next_request, 1, length, file) != length) err(1, "%s", path);
    end_of_requests = next_request + length;
    fclose(file);
}

static void open_connection(struct connection *connection, int port, int poller) {
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
    int on = 1;
    connection->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(connection->socket, (struct sockaddr *)&address, sizeof address)) err(1, "connect");
    setsockopt(connection->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (epoll_ctl(poller, EPOLL_CTL_ADD, connection->socket, &event)) err(1, "epoll_ctl");
}

// Returns the number of requests that it has sent, which is 0 at the end of the file.
static int send_next(struct connection *connection) {
    if (next_request == end_of_requests) return 0;
    ssize_t length = strlen(next_request);
    if (write(connection->socket, next_request, length) != length) err(1, "write");
    next_request += length + 1;
    return 1;
}

// Reads more input, and returns whether the response is complete.
static int receive(struct connection *connection) {
    char *input = connection->input;
    ssize_t count =
        read(connection->socket, input + connection->length, RESPONSE_LENGTH_MAX - connection->length);
    if (count <= 0) errx(1, "the server has closed a connection, or its response is too long");
    connection->length += count;
    input[connection->length] = 0;
    char *end_of_head = strstr(input, "\r\n\r\n");
    if (!end_of_head) return 0;
    char *field = strcasestr(input, "\r\ncontent-length:");
    size_t body_length = field && field < end_of_head ? atol(strchr(field, ':') + 1) : 0;
    if (connection->length < end_of_head + 4 - input + body_length) return 0;
    if (strncmp(input, "HTTP/1.1 2", 10)) errx(1, "a request has failed:\n%s", input);
    return 1;
}

int main(int argc, char **argv) {
    if (argc != 5) errx(2, "Usage: http_replay PORT CONNECTIONS REQUESTS RESPONSES");
    int count = atoi(argv[2]), poller = epoll_create1(0), waiting = 0;
    struct connection *connections = calloc(count, sizeof *connections);
    char *responses;
    size_t length;
    FILE *collected = open_memstream(&responses, &length);
    load_requests(argv[3]);
    for (int index = 0; index < count; index++) open_connection(&connections[index], atoi(argv[1]), poller);

    double start = now();
    for (int index = 0; index < count; index++) waiting += send_next(&connections[index]);
    while (waiting) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, PATIENCE_MILLISECONDS);
        if (ready <= 0) errx(1, "%d requests have got no response", waiting);
        for (int index = 0; index < ready; index++) {
            struct connection *connection = events[index].data.ptr;
            if (!receive(connection)) continue;
            fwrite(connection->input, 1, connection->length, collected);
            connection->length = 0;
            waiting += send_next(connection) - 1;
        }
    }
    printf("%.6f\n", now() - start);

    fclose(collected);
    FILE *file = fopen(argv[4], "w");
    if (!file || fwrite(responses, 1, length, file) != length || fclose(file)) err(1, "%s", argv[4]);
    return 0;
}
