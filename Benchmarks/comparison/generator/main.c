// Publishes to streams on this machine, checks every acknowledgement, and prints the result as JSON.
// One thread serves all connections, because the generator shares its cores with the servers.
//
//     generator port=PORT subject=SUBJECT [NAME=VALUE ...]
//
//     seconds, messages  Stop publishing when either is reached.
//     warm_up            First publish for this many seconds, and finish those messages. Only the rate
//                        of the later ones is reported, up to the last acknowledgement or delivery.
//     connections        The number of publishers.
//     window             The number of unacknowledged messages that each publisher may have.
//     size               The bytes of each payload.
//     topics             Publish to SUBJECT.000, SUBJECT.001 and so on in turn.
//     keys               Add one of this many tokens to each subject.
//     run                Give this many consecutive messages the same key.
//     shuffle=1          Choose each key at random, instead of giving all keys their turn.
//     ids=1              Add a Nats-Msg-Id and a trace header. Every run has the same IDs.
//     workflow           Make this many consecutive jobs one workflow. It needs ids=1 and one connection.
//     step               Give this many consecutive jobs of a workflow the same step, by default 1.
//     rate               Send this many messages per second on a fixed schedule. Latency then counts
//                        from the time at which a message was due, so a stall also counts against
//                        the messages that it holds back. This corrects for coordinated omission.
//     workers, stream    This many more connections process the messages of that stream. Latency
//                        then ends at the delivery instead of the acknowledgement.
//     consumer           The consumer of the workers, by default "worker".
//     pull               The number of messages that a worker takes at a time, by default 100.
//     fail=1             The workers answer each message with a nak.
//     backlog            The workers also drain this many older messages. Each new one has a key of its own,
//                        which starts with "small".
//     flow, stream       Publish one batch to that stream with fast ingest, and ask for an acknowledgement
//                        every `flow` messages. The window is twice the flow that the server grants.
//     entities, first    Append events to this many subjects in turn, and begin with the event of that number.
//                        The stream has exactly the earlier events.
//     expects=1          Give each of these events the sequence of its subject's last one as a condition.
//     span               Also report the rates of the first and the last `span` of the `messages`.
//     lenient=1          Count duplicates and refused or unanswered publishes instead of failing.
//     amqp=1             Use a new quorum queue of RabbitMQ for each topic. Each publisher keeps to one
//                        queue, and each worker takes one message at a time. There are no keys.
//     redis=1            Use Redis. With workers, SUBJECT is a new stream, from which each worker takes one job
//                        at a time. Otherwise the publishers set the keys.
//     get=1              Read the keys, which must have values of `size` bytes. Except for Redis, SUBJECT
//                        starts with that of a direct get.
//     tls=1              Use TLS.
//     user, password     Log in.
#include <err.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "generator.h"

// A lenient publisher gives up on its window after this many seconds without progress.
enum { REPLY_TIMEOUT = 5 };

struct options options = {
    .password = "", .topics = 1, .run = 1, .size = 128, .connections = 1, .window = 1,
    .messages = 1000000000, .seconds = 1, .consumer = "worker", .pull = 100, .step = 1,
};
struct progress progress;

double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec * 1e-9;
}

void *allocate(size_t count, size_t each) {
    void *memory = calloc(count, each);
    if (!memory) err(1, "cannot allocate memory");
    return memory;
}

static void parse_option(char *value) {
    const char *name = strsep(&value, "=");
    if (!value) errx(2, "'%s' is not NAME=VALUE", name);
#define OPTION(field, parse) if (!strcmp(name, #field)) { options.field = parse(value); return; }
    OPTION(subject, strdup) OPTION(stream, strdup) OPTION(user, strdup) OPTION(password, strdup)
    OPTION(port, atol) OPTION(tls, atol) OPTION(topics, atol) OPTION(keys, atol) OPTION(size, atol)
    OPTION(ids, atol) OPTION(connections, atol) OPTION(window, atol) OPTION(messages, atol)
    OPTION(workers, atol) OPTION(span, atol) OPTION(lenient, atol) OPTION(flow, atol)
    OPTION(run, atol) OPTION(shuffle, atol) OPTION(backlog, atol) OPTION(consumer, strdup) OPTION(fail, atol)
    OPTION(entities, atol) OPTION(first, atol) OPTION(expects, atol) OPTION(pull, atol) OPTION(amqp, atol)
    OPTION(redis, atol) OPTION(get, atol) OPTION(workflow, atol) OPTION(step, atol)
    OPTION(seconds, atof) OPTION(rate, atof) OPTION(warm_up, atof)
    errx(2, "there is no option '%s'", name);
}

static void check_options(void) {
    if (!options.port || !options.subject) errx(2, "needs port= and subject=");
    if (options.amqp && options.topics > options.connections) errx(2, "amqp=1 needs a connection for each topic");
    if (options.redis && (options.window * options.topics > 1 || !(options.workers || options.keys)))
        errx(2, "redis=1 needs one topic, a window of 1, and workers or keys");
    if (options.get && (!options.keys || options.ids || options.workers || options.lenient))
        errx(2, "get=1 needs keys, and no ids, workers or lenient");
    if (options.workflow && (!options.ids || options.connections > 1 || options.step < 1))
        errx(2, "workflow= needs ids=1, one connection and a step of at least 1");
    bool is_nats = !options.amqp && !options.redis;
    if (options.workers && is_nats && (!options.stream || options.topics > 1 || options.size < NUMBER_DIGITS))
        errx(2, "workers need stream=, one topic and a size of at least %d", NUMBER_DIGITS);
    if (options.lenient && options.connections * options.topics > 1)
        errx(2, "lenient=1 needs one connection and one topic");
    bool is_plain = !options.keys && !options.ids && !options.rate && !options.workers && !options.lenient;
    if (options.flow && (!options.stream || options.connections * options.topics > 1 || !is_plain))
        errx(2, "flow= needs stream=, one connection, one topic, and no keys, ids, rate, workers or lenient");
}

// Waits until a connection can continue, and reads what has arrived.
static void exchange(struct connection **connections, struct pollfd *sockets, unsigned count) {
    for (unsigned index = 0; index < count; index++) {
        sockets[index].fd = connections[index]->socket;
        sockets[index].events = connection_send(connections[index]) ? POLLIN | POLLOUT : POLLIN;
    }
    // The kernel's timer slack adds about 50 µs to the 50 µs between scheduled sends.
    ppoll(sockets, count, &(struct timespec){options.rate ? 0 : 1, 50000}, NULL);
    for (unsigned index = 0; index < count; index++)
        if (sockets[index].revents & ~POLLOUT) connection_receive(connections[index]);
}

static void run(struct connection **connections, unsigned count, double seconds) {
    struct pollfd *sockets = allocate(count, sizeof *sockets);
    long limit = options.rate ? (long)(options.rate * seconds) + 1 : options.messages;
    long done = 0;
    double advanced_at = progress.started_at = now(), abandoned_at = 0;
    for (;;) {
        double time = now(), elapsed = time - progress.started_at;
        if (!options.rate && progress.sent > progress.warmed && elapsed >= seconds) limit = progress.sent;
        progress.allowed = options.rate ? fmin(limit, elapsed * options.rate + 1) : limit;
        if (progress.settled >= limit && (!options.workers || progress.delivered >= limit)
            && progress.drained >= options.backlog)
            return;

        long before = done;
        done = progress.stored + progress.duplicates + progress.delivered + progress.drained;
        if (done > before) advanced_at = time;
        if (time - advanced_at > PATIENCE)
            errx(1, "stalled with %ld messages sent, %ld stored and %ld delivered", progress.sent,
                 progress.stored, progress.delivered);
        if (options.lenient && time - fmax(advanced_at, abandoned_at) > REPLY_TIMEOUT) {
            publisher_abandon(connections[0]);
            abandoned_at = time;
        }
        exchange(connections, sockets, count);
    }
}

int main(int argc, char **argv) {
    for (int index = 1; index < argc; index++) parse_option(argv[index]);
    check_options();
    signal(SIGPIPE, SIG_IGN);
    figures_prepare();
    int count = options.connections + options.workers;
    struct connection **connections = allocate(count, sizeof *connections);
    struct connection *(*sender_open)(int) = options.flow ? batch_open : publisher_open;
    if (options.entities) sender_open = events_open;
    struct connection *(*other_open)(int) = options.amqp ? amqp_open : options.redis ? redis_open : NULL;
    for (int id = 0; id < count; id++)
        connections[id] = other_open ? other_open(id) : id < options.connections ? sender_open(id) : worker_open(id);
    if (options.warm_up) run(connections, count, options.warm_up);
    progress.warmed = progress.sent;
    run(connections, count, options.seconds);
    figures_print();
    if (options.flow) batch_verify(connections[0]);
    if (options.amqp) {
        for (int id = 0; id < options.topics; id++) amqp_delete_queue(connections[id]);
    } else if (options.warm_up && !options.redis) {
        for (int id = options.connections; id < count; id++) connection_flush(connections[id]);
    }
}
