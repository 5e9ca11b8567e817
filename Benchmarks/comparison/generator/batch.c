// A connection that publishes one batch with fast ingest, and obeys the server's flow control.
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "generator.h"

enum { BUFFER_SIZE = 256 << 10, LINE_LENGTH_MAX = 256 };
// The number of acknowledgements that the official clients keep outstanding by default.
enum { OUTSTANDING = 2 };
// The operations in a reply subject. END stores no message.
enum operation { START = '0', APPEND = '1', END = '3' };

struct batch {
    struct connection connection;
    bool has_ended;
    // The stream's number of messages before the batch, and in the latest reply. -1 while unknown.
    long count_before, count;
    // A PUB line is `head`, the batch sequence, a dot, the operation and `tail`.
    char head[LINE_LENGTH_MAX], tail[32];
    int head_length, tail_length;
    // `buffer` has space for `capacity` publishes, and `payloads` has a payload for each.
    char *buffer, *payloads;
    long capacity;
};

static char *put_sequence(char *text, long sequence) {
    char digits[20], *end = digits + sizeof digits, *first = end;
    for (; sequence; sequence /= 10) *--first = '0' + sequence % 10;
    return mempcpy(text, first, end - first);
}

static char *put_next_line(struct batch *b, char *text, enum operation operation) {
    text = put_sequence(mempcpy(text, b->head, b->head_length), progress.sent + 1);
    *text++ = '.';
    *text++ = operation;
    return operation == END ? stpcpy(text, ".$FI 0\r\n") : mempcpy(text, b->tail, b->tail_length);
}

static void produce(struct connection *c) {
    struct batch *b = (struct batch *)c;
    // The first message goes alone, because its reply grants the flow.
    long limit = progress.granted ? progress.stored + OUTSTANDING * progress.granted : 1;
    char *text = b->buffer;
    for (long count = 0; count < b->capacity && progress.sent < limit && !b->has_ended; count++) {
        if (progress.sent == progress.allowed) {
            text = put_next_line(b, text, END);
            b->has_ended = true;
        } else {
            text = put_next_line(b, text, progress.sent ? APPEND : START);
            text = mempcpy(text, b->payloads + progress.sent++ % b->capacity * options.size, options.size);
        }
        text = mempcpy(text, "\r\n", 2);
    }
    c->output = b->buffer;
    c->unwritten = text - b->buffer;
}

// Returns the number after the first `key` in a JSON reply, or -1 if there is no such key.
static long field(struct message reply, const char *key) {
    const char *found = memmem(reply.body, reply.length, key, strlen(key));
    return found ? atol(found + strlen(key)) : -1;
}

static void require(bool condition, const char *problem, struct message reply) {
    if (!condition)
        errx(1, "%s after %ld messages: %.*s", problem, progress.sent, (int)reply.length, reply.body);
}

static void note_stored_up_to(long sequence) {
    while (progress.stored < sequence) {
        progress.stored++;
        figures_note_stored();
    }
}

static void consume(struct connection *c, struct message reply) {
    struct batch *b = (struct batch *)c;
    if (memmem(reply.body, reply.length, "\"type\":\"ack\"", 12)) {
        long sequence = field(reply, "\"seq\":"), flow = field(reply, "\"msgs\":");
        require(sequence >= progress.stored && sequence <= progress.sent, "wrong sequence", reply);
        require(flow > 0 && flow <= options.flow, "wrong flow", reply);
        progress.granted = flow;
        note_stored_up_to(sequence);
    } else {
        require(b->has_ended && field(reply, "\"error\":") < 0, "the batch failed", reply);
        require(field(reply, "\"count\":") == progress.sent, "wrong final count", reply);
        note_stored_up_to(progress.sent);
        progress.settled = progress.sent;
    }
}

static void consume_stream_info(struct connection *c, struct message reply) {
    struct batch *b = (struct batch *)c;
    b->count = field(reply, "\"messages\":");
    require(b->count >= 0, "cannot count the stream's messages", reply);
}

static void produce_nothing(struct connection *c) { (void)c; }

// Asks for the stream's number of messages, and waits for the reply.
static long count_messages(struct batch *b) {
    struct connection *c = &b->connection;
    c->produce = produce_nothing;
    c->consume = consume_stream_info;
    c->output = b->buffer;
    c->unwritten = sprintf(b->buffer, "PUB $JS.API.STREAM.INFO.%.100s _INBOX.c%d.info 0\r\n\r\n",
                           options.stream, c->id);
    for (b->count = -1; b->count < 0;) connection_wait(c);
    return b->count;
}

void batch_verify(struct connection *c) {
    struct batch *b = (struct batch *)c;
    long added = count_messages(b) - b->count_before;
    if (added != progress.sent)
        errx(1, "the stream grew by %ld messages, but the batch had %ld", added, progress.sent);
}

struct connection *batch_open(int id) {
    struct batch *b = allocate(1, sizeof *b);
    // The token before the flow is the batch's ID. In the mode `fail`, a lost message ends the batch.
    b->head_length =
        sprintf(b->head, "PUB %.100s.000 _INBOX.c%d.%ld.fail.", options.subject, id, options.flow);
    b->tail_length = sprintf(b->tail, ".$FI %ld\r\n", options.size);
    b->capacity = BUFFER_SIZE / (b->head_length + options.size) + 1;
    b->buffer = allocate(b->capacity, LINE_LENGTH_MAX + options.size);
    // Random bytes, so that no server gains from compression.
    b->payloads = allocate(b->capacity, options.size);
    for (long byte = 0; byte < b->capacity * options.size; byte++) b->payloads[byte] = random();
    connection_open(&b->connection, id);
    b->count_before = count_messages(b);
    b->connection.produce = produce;
    b->connection.consume = consume;
    return &b->connection;
}
