// A connection that publishes or reads keys, and checks every reply.
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "generator.h"

enum { BUFFER_SIZE = 256 << 10, TOPIC_DIGITS = 3 };

// The offsets of the digits that differ between two publishes. An absent field has the offset 0.
struct fields {
    long topic, key, reply, id, trace, workflow, step, payload;
    int key_digits;
};

struct publisher {
    struct connection connection;
    long in_flight;
    double sent_at;
    // `buffer` holds `capacity` publishes of `length` bytes. Only their `fields` change.
    char *buffer;
    long capacity, length;
    struct fields fields;
};

static void put_digits(char *text, int count, unsigned long value) {
    for (; count > 0; value /= 10) text[--count] = '0' + value % 10;
}

static void fill_in(char *publish, const struct fields *at, long number) {
    put_digits(publish + at->topic, TOPIC_DIGITS, number % options.topics);
    long key = options.shuffle ? random() : number / options.run * KEY_STRIDE;
    if (at->key) put_digits(publish + at->key, at->key_digits, key % options.keys);
    put_digits(publish + at->reply, NUMBER_DIGITS, number);
    if (at->id) memcpy(publish + at->id, publish + at->reply, NUMBER_DIGITS);
    if (at->trace) memcpy(publish + at->trace, publish + at->reply, NUMBER_DIGITS);
    if (at->workflow) {
        put_digits(publish + at->workflow, NUMBER_DIGITS, number / options.workflow);
        put_digits(publish + at->step, NUMBER_DIGITS, number % options.workflow / options.step + 1);
    }
    if (at->payload) memcpy(publish + at->payload, publish + at->reply, NUMBER_DIGITS);
}

static void produce(struct connection *c) {
    struct publisher *p = (struct publisher *)c;
    long count = 0;
    while (count < p->capacity && progress.sent < progress.allowed && p->in_flight < options.window) {
        fill_in(p->buffer + count++ * p->length, &p->fields, progress.sent++);
        p->in_flight++;
    }
    if (count) p->sent_at = now();
    c->output = p->buffer;
    c->unwritten = count * p->length;
}

static void settle(struct publisher *p, long count) {
    p->in_flight -= count;
    progress.settled += count;
}

void publisher_abandon(struct connection *c) {
    struct publisher *p = (struct publisher *)c;
    settle(p, p->in_flight);
}

static long number_of(struct message reply) {
    return number_before(strchr(reply.line + strlen("HMSG "), ' '));
}

static void consume(struct connection *c, struct message reply) {
    struct publisher *p = (struct publisher *)c;
    // A lenient run has one connection and one stream, so a reply also settles all earlier publishes.
    long count = options.lenient ? number_of(reply) + 1 - progress.settled : 1;
    if (count > 0) settle(p, count);

    bool names_stream = reply.length > 9 && !memcmp(reply.body, "{\"stream\"", 9);
    // The sequence is the last field, except for the ID that a job queue adds.
    const char *end = reply.body + reply.length - 1;
    if (names_stream && end[-1] == '"') end = memmem(reply.body, reply.length, ",\"job_id\"", 9);
    // The first line of a failed direct get has a status.
    bool has_value = reply.length > options.size && !strncmp(reply.body, "NATS/1.0\r\n", 10);
    if (options.get && !has_value) errx(1, "a key was not read: %.*s", (int)reply.length, reply.body);
    if (options.get || (names_stream && end && number_before(end) > 0)) {
        progress.stored++;
        figures_note_stored();
        if (!figures_time_acknowledgements()) return;
        double rate = options.rate;
        figures_note_latency(rate ? progress.started_at + number_of(reply) / rate : p->sent_at);
    } else if (!options.lenient) {
        errx(1, "a message was not stored: %.*s", (int)reply.length, reply.body);
    } else if (names_stream && memmem(reply.body, reply.length, "\"duplicate\"", 11)) {
        progress.duplicates++;
    }
}

static long payload_size(void) { return options.get ? 0 : options.size; }

// Writes a publish up to its payload, and returns the number of bytes.
static int write_head(char *head, struct fields *at, int id) {
    // The ID has the 36 characters of a UUID, and the trace header has the format of the W3C.
    const char *first = "NATS/1.0\r\nNats-Msg-Id: 5f0c9a7e-31d4-4b6e-9c28-d70000000000";
    const char *second = "\r\ntraceparent: 00-8d3f62c1b7a94e05a1c6f49027be53d8-6e41b90000000000";
    const char *workflow = options.workflow ? "\r\nWiber-Workflow: 0000000000" : "";
    const char *step = options.workflow ? "\r\nWiber-Step: 0000000000" : "";
    const char *last = "-01\r\n\r\n";
    long headers = strlen(first) + strlen(workflow) + strlen(step) + strlen(second) + strlen(last);

    int used = at->topic = sprintf(head, "%s %.100s.", options.ids ? "HPUB" : "PUB", options.subject);
    used += sprintf(head + used, "%0*d", TOPIC_DIGITS, 0);
    if (options.keys) {
        at->key = used += sprintf(head + used, options.backlog ? ".small" : ".");
        at->key_digits = sprintf(head + used, "%ld", options.keys - 1);
        used = at->key + at->key_digits;
    }
    at->reply = used += sprintf(head + used, " _INBOX.c%d.", id);
    used += sprintf(head + used, "%0*d ", NUMBER_DIGITS, 0);
    if (options.ids) {
        used += sprintf(head + used, "%ld %ld\r\n%s", headers, headers + options.size, first);
        at->id = used - NUMBER_DIGITS;
        if (options.workflow) {
            used += sprintf(head + used, "%s", workflow);
            at->workflow = used - NUMBER_DIGITS;
            used += sprintf(head + used, "%s", step);
            at->step = used - NUMBER_DIGITS;
        }
        used += sprintf(head + used, "%s", second);
        at->trace = used - NUMBER_DIGITS;
        used += sprintf(head + used, "%s", last);
    } else {
        used += sprintf(head + used, "%ld\r\n", payload_size());
    }
    if (options.workers) at->payload = used;
    return used;
}

struct connection *publisher_open(int id) {
    struct publisher *p = allocate(1, sizeof *p);
    char head[512];
    int used = write_head(head, &p->fields, id);
    p->length = used + payload_size() + 2;
    p->capacity = BUFFER_SIZE / p->length + 1;
    if (p->capacity > options.window) p->capacity = options.window;
    p->buffer = allocate(p->capacity, p->length);
    for (long index = 0; index < p->capacity; index++) {
        char *payload = mempcpy(p->buffer + index * p->length, head, used);
        // Random bytes, so that no server gains from compression.
        for (long byte = 0; byte < payload_size(); byte++) payload[byte] = random();
        memcpy(payload + payload_size(), "\r\n", 2);
    }
    p->connection.produce = produce;
    p->connection.consume = consume;
    connection_open(&p->connection, id);
    return &p->connection;
}
