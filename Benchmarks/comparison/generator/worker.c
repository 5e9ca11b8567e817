// A connection that pulls batches from a consumer, and answers each message.
#include <err.h>
#include <stdio.h>
#include <string.h>

#include "generator.h"

enum { PULL_LENGTH_MAX = 320 };

struct worker {
    struct connection connection;
    // The number of messages that the current pull request has yet to deliver.
    long awaited;
    // The connection is writing the first `handed_over` of the `queued` bytes.
    long handed_over, queued;
    char queue[64 << 10];
};

static void enqueue(struct worker *w, const char *bytes, long length) {
    if (w->queued + length > (long)sizeof w->queue) errx(1, "a worker got more than it asked for");
    memcpy(w->queue + w->queued, bytes, length);
    w->queued += length;
}

static void pull(struct worker *w) {
    char body[64], request[PULL_LENGTH_MAX];
    int length = sprintf(body, "{\"batch\":%ld,\"expires\":%ld}", options.pull, 1000000000L);
    length = sprintf(request, "PUB $JS.API.CONSUMER.MSG.NEXT.%.100s.%.50s _INBOX.c%d.pull %d\r\n%s\r\n",
                     options.stream, options.consumer, w->connection.id, length, body);
    enqueue(w, request, length);
    w->awaited = options.pull;
}

static void produce(struct connection *c) {
    struct worker *w = (struct worker *)c;
    w->queued -= w->handed_over;
    memmove(w->queue, w->queue + w->handed_over, w->queued);
    if (w->awaited <= 0) pull(w);
    c->output = w->queue;
    c->unwritten = w->handed_over = w->queued;
}

static void consume(struct connection *c, struct message message) {
    struct worker *w = (struct worker *)c;
    const char *reply = memchr(message.line, '$', message.body - message.line);
    if (!reply) {
        if (strncmp(message.body, "NATS/1.0 408", 12))
            errx(1, "a pull request failed: %.*s", (int)message.length, message.body);
        w->awaited = 0;
        return;
    }
    enqueue(w, "PUB ", 4);
    enqueue(w, reply, strchr(reply, ' ') - reply);
    const char *answer = options.fail ? " 4\r\n-NAK\r\n" : " 0\r\n\r\n";
    enqueue(w, answer, strlen(answer));
    w->awaited--;
    if (options.backlog && !memmem(message.line, reply - message.line, ".small", 6)) {
        if (++progress.drained == options.backlog) progress.drained_at = now();
        return;
    }
    progress.delivered++;
    if (figures_time_deliveries()) {
        // A line end comes before the payload, so the number has no other digits in front of it.
        long number = number_before(message.body + message.length - options.size + NUMBER_DIGITS);
        figures_note_latency(progress.started_at + number / options.rate);
    }
}

struct connection *worker_open(int id) {
    struct worker *w = allocate(1, sizeof *w);
    w->connection.produce = produce;
    w->connection.consume = consume;
    connection_open(&w->connection, id);
    return &w->connection;
}
