// Sockets, TLS and the framing of the NATS protocol.
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "generator.h"

long number_before(const char *end) {
    long value = 0;
    for (long unit = 1; *--end >= '0' && *end <= '9'; unit *= 10) value += (*end - '0') * unit;
    return value;
}

// Turns the result of a read or a write into a number of bytes, which is 0 if the call would block.
static long transferred(struct connection *c, long result) {
    if (result > 0) return result;
    int code = c->tls ? SSL_get_error(c->tls, result) : SSL_ERROR_NONE;
    if (code == SSL_ERROR_WANT_READ || code == SSL_ERROR_WANT_WRITE) return 0;
    if (result < 0 && !c->tls && errno == EAGAIN) return 0;
    errx(1, "the server closed the connection");
}

static void write_output(struct connection *c) {
    long count = transferred(c, c->tls ? SSL_write(c->tls, c->output, c->unwritten)
                                       : write(c->socket, c->output, c->unwritten));
    c->output += count;
    c->unwritten -= count;
}

static bool has_output(struct connection *c) {
    if (c->unwritten) return true;
    if (c->owes_pong) {
        c->owes_pong = false;
        c->output = "PONG\r\n";
        c->unwritten = strlen(c->output);
    } else {
        c->produce(c);
    }
    return c->unwritten;
}

bool connection_send(struct connection *c) {
    if (!has_output(c)) return false;
    write_output(c);
    return has_output(c);
}

static void parse_input(struct connection *c) {
    char *line = c->input, *end = line + c->received, *next;
    for (; (next = memchr(line, '\n', end - line)); line = next + 1) {
        if (*line == 'M' || *line == 'H') {
            long length = number_before(next - 1);
            if (end - next < length + 3) break;
            c->consume(c, (struct message){line, next + 1, length});
            next += length + 2;
        } else if (*line == '-') {
            errx(1, "%.*s", (int)(next - line), line);
        } else if (!strncmp(line, "PING", 4)) {
            c->owes_pong = true;
        } else if (!strncmp(line, "PONG", 4)) {
            c->is_ready = true;
        }
    }
    c->received = end - line;
    memmove(c->input, line, c->received);
}

void connection_receive(struct connection *c) {
    // poll() does not see the bytes that OpenSSL has read ahead.
    do {
        char *space = c->input + c->received;
        long capacity = sizeof c->input - c->received;
        if (!capacity) errx(1, "a message is larger than the input buffer");
        long count = transferred(c, c->tls ? SSL_read(c->tls, space, capacity)
                                           : read(c->socket, space, capacity));
        if (!count) return;
        progress.received_at = now();
        c->received += count;
        if (options.amqp) amqp_parse_input(c);
        else if (options.redis) redis_parse_input(c);
        else parse_input(c);
    } while (c->tls && SSL_has_pending(c->tls));
}

void connection_wait(struct connection *c) {
    struct pollfd socket = {c->socket, connection_send(c) ? POLLIN | POLLOUT : POLLIN, 0};
    if (poll(&socket, 1, PATIENCE * 1000) < 1) errx(1, "the server did not reply");
    connection_receive(c);
}

void connection_flush(struct connection *c) {
    while (connection_send(c)) continue;
    c->output = "PING\r\n";
    c->unwritten = strlen(c->output);
    for (c->is_ready = false; !c->is_ready;) connection_wait(c);
}

// The server is on this machine, so its certificate is not verified.
static void start_tls(struct connection *c) {
    for (char byte = 0; byte != '\n';)
        if (read(c->socket, &byte, 1) != 1) errx(1, "the server sent no INFO");
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (!context || !(c->tls = SSL_new(context))) errx(1, "cannot set up TLS");
    SSL_set_read_ahead(c->tls, 1);
    SSL_set_fd(c->tls, c->socket);
    if (SSL_connect(c->tls) != 1) errx(1, "the TLS handshake failed");
}

void connection_dial(struct connection *c, int id) {
    struct sockaddr_in address = {AF_INET, htons(options.port), {htonl(INADDR_LOOPBACK)}, {0}};
    c->id = id;
    c->socket = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(c->socket, (void *)&address, sizeof address))
        err(1, "cannot connect to port %ld", options.port);
    setsockopt(c->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
}

void connection_open(struct connection *c, int id) {
    connection_dial(c, id);
    if (options.tls) start_tls(c);

    char login[256] = "", greeting[512];
    if (options.user)
        sprintf(login, ",\"user\":\"%.100s\",\"pass\":\"%.100s\"", options.user, options.password);
    c->output = greeting;
    c->unwritten = sprintf(greeting,
                           "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true%s}\r\n"
                           "SUB _INBOX.c%d.%c 1\r\nPING\r\n", login, id, options.flow ? '>' : '*');
    while (c->unwritten) write_output(c);
    c->output = NULL;
    while (!c->is_ready) connection_receive(c);
    fcntl(c->socket, F_SETFL, O_NONBLOCK);
}
