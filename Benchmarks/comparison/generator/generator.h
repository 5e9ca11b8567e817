// The parts of the load generator. main.c describes the program.
#pragma once

#include <openssl/ssl.h>
#include <stdbool.h>

// The command line. main.c explains each option.
struct options {
    const char *subject, *stream, *consumer, *user, *password;
    long port, tls, topics, keys, size, ids, connections, window, messages, workers, span, lenient, flow;
    long run, shuffle, backlog, entities, first, expects, fail, pull, amqp, redis, get, workflow, step;
    double seconds, rate, warm_up;
};

// The counts of all connections together. Times are seconds on the monotonic clock.
struct progress {
    // A publish is settled once it no longer takes a place in its connection's window.
    long sent, settled, stored, duplicates, delivered;
    // The publishers may send the messages with numbers below `allowed`.
    long allowed;
    // The number of messages per acknowledgement that the server last granted to a batch.
    long granted;
    // The number of messages of the backlog that the workers have received, and the time of the last.
    long drained;
    // The number of messages of the warm-up.
    long warmed;
    double started_at, received_at, drained_at;
};

// A run fails after this many seconds without progress.
enum { PATIENCE = 30 };

extern struct options options;
extern struct progress progress;

double now(void);
void *allocate(size_t count, size_t each);

// A message from the server. `line` is its MSG or HMSG line, and `body` includes the headers.
struct message {
    const char *line, *body;
    long length;
};

// A NATS connection whose one subscription is `_INBOX.c<id>.*`, or `_INBOX.c<id>.>` for a batch. It is
// the first member of a publisher, a batch and a worker, which set the two functions.
struct connection {
    // Called when all earlier output is written. Sets `output` and `unwritten` if there is more.
    void (*produce)(struct connection *);
    void (*consume)(struct connection *, struct message);
    int id, socket;
    SSL *tls;
    bool is_ready, owes_pong;
    const char *output;
    long unwritten, received;
    char input[256 << 10];
};

// Connects the socket, and sends nothing.
void connection_dial(struct connection *, int id);
void connection_open(struct connection *, int id);
// Writes up to one buffer, and returns whether the connection has more to write.
bool connection_send(struct connection *);
void connection_receive(struct connection *);
// Sends, waits until this connection can continue, and receives.
void connection_wait(struct connection *);
// Returns once a NATS server has read all output.
void connection_flush(struct connection *);
// Parses the digits that end just before `end`.
long number_before(const char *end);

// Each payload starts with the number of its message, if there are workers.
enum { NUMBER_DIGITS = 10 };
// A prime, so that consecutive messages have distant keys and every key gets its turn.
enum { KEY_STRIDE = 104729 };

struct connection *publisher_open(int id);
// Stops waiting for the acknowledgements that are still missing.
void publisher_abandon(struct connection *);

struct connection *batch_open(int id);
// Fails unless the stream has grown by exactly the messages of the finished batch.
void batch_verify(struct connection *);

struct connection *events_open(int id);

struct connection *worker_open(int id);

// Opens a publisher or, after `options.connections` of those, a worker. The first ones declare the queues.
struct connection *amqp_open(int id);
void amqp_parse_input(struct connection *);
void amqp_delete_queue(struct connection *);

// Opens a publisher or, after `options.connections` of those, a worker. The first one creates the queue.
struct connection *redis_open(int id);
void redis_parse_input(struct connection *);

void figures_prepare(void);
// Records the acknowledgement that `progress.stored` has just counted.
void figures_note_stored(void);
// Whether the run measures the latency of deliveries, or else that of acknowledgements.
bool figures_time_deliveries(void);
bool figures_time_acknowledgements(void);
// Records the latency of a message that has just arrived.
void figures_note_latency(double due_at);
void figures_print(void);
