// A connection that appends events to an event store, in which each entity has a subject.
//
// The entities take turns, so that the sequence of each one's last event follows from arithmetic.
#include <err.h>
#include <stdio.h>
#include <string.h>

#include "generator.h"

enum { BUFFER_SIZE = 256 << 10, HEAD_MAX = 512 };
// A prime, so that a shuffled round still gives every entity one turn.
enum { ENTITY_STRIDE = 15485863 };

struct events {
    struct connection connection;
    char *buffer;
};

// Writes a publish up to its payload, and returns the number of bytes. growth.py has the same subjects.
static int write_head(char *head, long number, int id) {
    long round = number / options.entities;
    long entity = number % options.entities * (options.shuffle ? ENTITY_STRIDE : 1) % options.entities;
    unsigned long hash = entity * 0x9e3779b97f4a7c15ul;
    int used = sprintf(head, "%s %.100s.%016lx-%019ld _INBOX.c%d.0 ", options.expects ? "HPUB" : "PUB",
                       options.subject, hash, entity, id);
    if (!options.expects) return used + sprintf(head + used, "%ld\r\n", options.size);

    char headers[96];
    long last = round ? (round - 1) * options.entities + entity + 1 : 0;
    long length = sprintf(headers, "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %ld\r\n\r\n", last);
    return used + sprintf(head + used, "%ld %ld\r\n%s", length, length + options.size, headers);
}

static void produce(struct connection *c) {
    char *buffer = ((struct events *)c)->buffer;
    long used = 0;
    while (used < BUFFER_SIZE && progress.sent < progress.allowed
           && progress.sent - progress.settled < options.window) {
        used += write_head(buffer + used, options.first + progress.sent++, c->id);
        memset(buffer + used, 'x', options.size);
        memcpy(buffer + used + options.size, "\r\n", 2);
        used += options.size + 2;
    }
    c->output = buffer;
    c->unwritten = used;
}

static void consume(struct connection *c, struct message reply) {
    (void)c;
    if (reply.length < 9 || memcmp(reply.body, "{\"stream\"", 9) || memmem(reply.body, reply.length, "error", 5))
        errx(1, "event %ld was not stored: %.*s", options.first + progress.settled, (int)reply.length, reply.body);
    progress.settled++;
    progress.stored++;
    figures_note_stored();
}

struct connection *events_open(int id) {
    struct events *e = allocate(1, sizeof *e);
    e->buffer = allocate(1, BUFFER_SIZE + HEAD_MAX + options.size);
    e->connection.produce = produce;
    e->connection.consume = consume;
    connection_open(&e->connection, id);
    return &e->connection;
}
