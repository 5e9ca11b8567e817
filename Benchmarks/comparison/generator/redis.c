// Publishers, workers and clients of keys for Redis, in its protocol RESP2.
//
// A queue is a stream with one consumer group. A command is an array of strings, each after its length.
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "generator.h"

enum { BUFFER_SIZE = 256 << 10, HEAD_MAX = 1024, ID_MAX = 48 };
// The reply that a connection expects next.
enum expected { NOTHING, GROUP, STORED, VALUE, JOB, ACKNOWLEDGED, DELETED };

struct client {
    struct connection connection;
    enum expected expected;
    char *payload;
    // The end of the commands in `buffer` that the connection has not taken yet.
    char *end;
    char buffer[BUFFER_SIZE];
};

// A complete reply. `id` is its second string, which in a reply to XREADGROUP follows the stream's name.
struct reply {
    const char *start, *end, *id;
    long id_length;
};

// Writes a command, whose words end with NULL. With `has_payload`, the payload is its last word.
static void put_command(struct client *r, const char *words[], bool has_payload) {
    int count = 0;
    while (words[count]) count++;
    r->end += sprintf(r->end, "*%d\r\n", count + has_payload);
    for (; *words; words++) r->end += sprintf(r->end, "$%zu\r\n%s\r\n", strlen(*words), *words);
    if (!has_payload) return;
    r->end += sprintf(r->end, "$%ld\r\n", options.size);
    r->end = stpcpy(mempcpy(r->end, r->payload, options.size), "\r\n");
}

#define WORDS(...) (const char *[]){__VA_ARGS__, NULL}

static void hand_over(struct connection *c) {
    struct client *r = (struct client *)c;
    c->output = r->buffer;
    c->unwritten = r->end - r->buffer;
    r->end = r->buffer;
}

// A job has the same ID and trace header as in publisher.c, but as plain fields.
static void put_job(struct client *r, long number) {
    char id[64], trace[80];
    sprintf(id, "5f0c9a7e-31d4-4b6e-9c28-d7%010ld", number);
    sprintf(trace, "00-8d3f62c1b7a94e05a1c6f49027be53d8-6e41b9%010ld-01", number);
    put_command(r, WORDS("XADD", options.subject, "*", "id", id, "traceparent", trace, "payload"), true);
}

static void put_key(struct client *r, long number) {
    char key[128];
    sprintf(key, "%.100s.%ld", options.subject, number * KEY_STRIDE % options.keys);
    put_command(r, WORDS(options.get ? "GET" : "SET", key), !options.get);
}

static void produce_request(struct connection *c) {
    struct client *r = (struct client *)c;
    if (r->expected != NOTHING || progress.sent >= progress.allowed) return;
    (options.workers ? put_job : put_key)(r, progress.sent++);
    r->expected = options.get ? VALUE : STORED;
    hand_over(c);
}

static void put_pull(struct client *r) {
    char id[16];
    sprintf(id, "c%d", r->connection.id);
    const char *group = options.consumer, *stream = options.subject;
    put_command(r, WORDS("XREADGROUP", "GROUP", group, id, "COUNT", "1", "BLOCK", "0", "STREAMS", stream, ">"), false);
}

// The worker asks for the next job without waiting for the replies to the first two commands.
static void finish_job(struct client *r, struct reply reply) {
    char id[ID_MAX];
    snprintf(id, sizeof id, "%.*s", (int)reply.id_length, reply.id);
    put_command(r, WORDS("XACK", options.subject, options.consumer, id), false);
    put_command(r, WORDS("XDEL", options.subject, id), false);
    put_pull(r);
}

static void require(bool condition, struct reply reply) {
    if (!condition) errx(1, "Redis sent an unexpected reply: %.*s", (int)(reply.end - reply.start), reply.start);
}

static void handle(struct client *r, struct reply reply) {
    switch (r->expected) {
    case NOTHING:
    case GROUP:
        require(r->expected == GROUP && *reply.start == '+', reply);
        r->expected = NOTHING;
        break;
    case STORED:
    case VALUE:
        if (r->expected == VALUE) require(*reply.start == '$' && atol(reply.start + 1) == options.size, reply);
        else require(*reply.start == (options.workers ? '$' : '+'), reply);
        r->expected = NOTHING;
        progress.settled++;
        progress.stored++;
        figures_note_stored();
        break;
    case JOB:
        require(reply.id, reply);
        finish_job(r, reply);
        r->expected = ACKNOWLEDGED;
        break;
    case ACKNOWLEDGED:
    case DELETED:
        require(!strncmp(reply.start, ":1\r", 3), reply);
        if (r->expected == DELETED) progress.delivered++;
        r->expected = r->expected == DELETED ? JOB : DELETED;
    }
}

// Finds the end of the reply at `reply->start`, and returns false if the input ends first.
static bool parse(struct reply *reply, const char *end) {
    const char *line = reply->start;
    for (long missing = 1, strings = 0; missing > 0; missing--) {
        const char *next = memchr(line, '\n', end - line);
        if (!next++) return false;
        long count = *line == '*' || *line == '$' ? atol(line + 1) : -1;
        if (*line == '*' && count > 0) missing += count;
        if (*line == '$' && count >= 0) {
            if (end - next < count + 2) return false;
            if (++strings == 2) reply->id = next, reply->id_length = count;
            next += count + 2;
        }
        line = next;
    }
    reply->end = line;
    return true;
}

void redis_parse_input(struct connection *c) {
    const char *end = c->input + c->received;
    struct reply reply = {.start = c->input};
    for (; parse(&reply, end); reply = (struct reply){.start = reply.end}) handle((struct client *)c, reply);
    c->received = end - reply.start;
    memmove(c->input, reply.start, c->received);
}

struct connection *redis_open(int id) {
    if (options.size > BUFFER_SIZE - HEAD_MAX || strlen(options.subject) + strlen(options.consumer) > 200)
        errx(2, "redis=1 needs commands of at most %d bytes", BUFFER_SIZE);
    struct client *r = allocate(1, sizeof *r);
    r->end = r->buffer;
    r->payload = allocate(1, options.size);
    for (long byte = 0; byte < options.size; byte++) r->payload[byte] = random();
    r->connection.produce = hand_over;
    connection_dial(&r->connection, id);
    fcntl(r->connection.socket, F_SETFL, O_NONBLOCK);
    if (options.workers && id == 0) {
        put_command(r, WORDS("XGROUP", "CREATE", options.subject, options.consumer, "$", "MKSTREAM"), false);
        for (r->expected = GROUP; r->expected == GROUP;) connection_wait(&r->connection);
    }
    if (id < options.connections) {
        r->connection.produce = produce_request;
    } else {
        put_pull(r);
        r->expected = JOB;
    }
    return &r->connection;
}
