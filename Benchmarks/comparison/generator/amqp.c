// Publishers and workers for the quorum queues of RabbitMQ, in AMQP 0-9-1.
//
// A frame has a type (1 byte), a channel (2), a length (4), that many bytes, and FRAME_END.
// Numbers are big-endian.
#include <err.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "generator.h"

enum { BUFFER_SIZE = 256 << 10, FRAME_MAX = 128 << 10, FRAME_HEAD = 7, FRAME_END = 0xce };
enum frame { METHOD = 1, HEADER = 2, BODY = 3 };
enum { CONNECTION = 10 << 16, CHANNEL = 20 << 16, QUEUE = 50 << 16, BASIC = 60 << 16, CONFIRM = 85 << 16 };
// The reply to a request has the next number.
enum method {
    START = CONNECTION + 10, START_OK, TUNE = CONNECTION + 30, TUNE_OK, OPEN = CONNECTION + 40,
    CLOSE = CONNECTION + 50, CHANNEL_OPEN = CHANNEL + 10, CHANNEL_CLOSE = CHANNEL + 40,
    DECLARE = QUEUE + 10, DELETE = QUEUE + 40, QOS = BASIC + 10, CONSUME = BASIC + 20, PUBLISH = BASIC + 40,
    RETURN = BASIC + 50, DELIVER = BASIC + 60, ACK = BASIC + 80, NACK = BASIC + 120, SELECT = CONFIRM + 10,
};
enum { DURABLE = 2, PERSISTENT = 2, HAS_HEADERS = 0x2000, HAS_DELIVERY_MODE = 0x1000, HAS_MESSAGE_ID = 0x80 };

struct client {
    struct connection connection;
    char queue[128];
    enum method last_method;
    // A publisher's `buffer` holds `capacity` publishes of `length` bytes.
    long capacity, length, sent, confirmed;
    // The tag of the job that a worker is receiving, and of the one to acknowledge. 0 if there is none.
    long arriving, finished;
    // The start of the frame that is being written, and the end of the written bytes.
    char *frame, *end;
    char buffer[BUFFER_SIZE + 2 * FRAME_MAX];
};

static long get_number(const char *bytes, int width) {
    long value = 0;
    while (width--) value = value << 8 | (unsigned char)*bytes++;
    return value;
}

static void set_number(char *bytes, int width, long value) {
    for (; width--; value >>= 8) bytes[width] = value;
}

static void put_number(struct client *a, int width, long value) {
    set_number(a->end, width, value);
    a->end += width;
}

// Writes a text after its length, which has `width` bytes.
static void put_text(struct client *a, int width, const char *text) {
    put_number(a, width, strlen(text));
    a->end = stpcpy(a->end, text);
}

// Writes a table with one entry.
static void put_table(struct client *a, const char *key, const char *value) {
    put_number(a, 4, 1 + strlen(key) + 1 + 4 + strlen(value));
    put_text(a, 1, key);
    put_number(a, 1, 'S');
    put_text(a, 4, value);
}

static void begin_frame(struct client *a, enum frame type, int channel) {
    a->frame = a->end;
    put_number(a, 1, type);
    put_number(a, 2, channel);
    put_number(a, 4, 0);
}

static void begin_method(struct client *a, enum method method) {
    begin_frame(a, METHOD, method >= CHANNEL_OPEN);
    put_number(a, 4, method);
}

static void begin_queue_method(struct client *a, enum method method) {
    begin_method(a, method);
    put_number(a, 2, 0);  // Reserved
    put_text(a, 1, a->queue);
}

static void end_frame(struct client *a) {
    set_number(a->frame + 3, 4, a->end - a->frame - FRAME_HEAD);
    put_number(a, 1, FRAME_END);
}

static void hand_over(struct client *a) {
    a->connection.output = a->buffer;
    a->connection.unwritten = a->end - a->buffer;
    a->end = a->buffer;
}

static void send_and_await(struct client *a, enum method reply) {
    hand_over(a);
    for (a->last_method = 0; a->last_method != reply;) connection_wait(&a->connection);
}

static void request(struct client *a) {
    end_frame(a);
    send_and_await(a, get_number(a->frame + FRAME_HEAD, 4) + 1);
}

static void handle_method(struct client *a, enum method method, const char *fields) {
    a->last_method = method;
    if (method == CLOSE || method == CHANNEL_CLOSE || method == RETURN)
        errx(1, "RabbitMQ refused a request: %.*s", (int)get_number(fields + 2, 1), fields + 3);
    if (method == NACK) errx(1, "RabbitMQ did not store a message");
    if (method == DELIVER) a->arriving = get_number(fields + 1 + get_number(fields, 1), 8);
    if (method != ACK) return;
    // A publisher has one queue, so its confirms arrive in order.
    for (long last = get_number(fields, 8); a->confirmed < last; a->confirmed++) {
        progress.settled++;
        progress.stored++;
        figures_note_stored();
    }
}

void amqp_parse_input(struct connection *c) {
    struct client *a = (struct client *)c;
    const char *frame = c->input;
    while (c->received >= FRAME_HEAD) {
        long length = FRAME_HEAD + get_number(frame + 3, 4) + 1;
        if (length > c->received) break;
        if (*frame == METHOD) handle_method(a, get_number(frame + FRAME_HEAD, 4), frame + FRAME_HEAD + 4);
        if (*frame == BODY) {
            a->finished = a->arriving;
            progress.delivered++;
        }
        frame += length;
        c->received -= length;
    }
    memmove(c->input, frame, c->received);
}

static void produce_publishes(struct connection *c) {
    struct client *a = (struct client *)c;
    long count = 0;
    while (count < a->capacity && progress.sent < progress.allowed && a->sent - a->confirmed < options.window)
        count++, a->sent++, progress.sent++;
    c->output = a->buffer;
    c->unwritten = count * a->length;
}

static void produce_acknowledgement(struct connection *c) {
    struct client *a = (struct client *)c;
    if (!a->finished) return;
    begin_method(a, ACK);
    put_number(a, 8, a->finished);
    put_number(a, 1, 0);  // Only this message
    end_frame(a);
    hand_over(a);
    a->finished = 0;
}

static void log_in(struct client *a) {
    static const char protocol[] = "AMQP\0\0\x09\x01", login[] = "\0guest\0guest";
    a->end = mempcpy(a->buffer, protocol, sizeof protocol - 1);
    send_and_await(a, START);
    begin_method(a, START_OK);
    put_table(a, "product", "generator");
    put_text(a, 1, "PLAIN");
    put_number(a, 4, sizeof login - 1);
    a->end = mempcpy(a->end, login, sizeof login - 1);
    put_text(a, 1, "en_US");
    end_frame(a);
    send_and_await(a, TUNE);
    begin_method(a, TUNE_OK);
    put_number(a, 2, 1);  // One channel
    put_number(a, 4, FRAME_MAX);
    put_number(a, 2, 0);  // No heartbeats
    end_frame(a);
    begin_method(a, OPEN);
    put_text(a, 1, "/");
    put_number(a, 2, 0);  // Reserved
    request(a);
    begin_method(a, CHANNEL_OPEN);
    put_number(a, 1, 0);  // Reserved
    request(a);
}

// RabbitMQ does not deduplicate, so all messages can have the same ID.
static void put_publish(struct client *a) {
    begin_method(a, PUBLISH);
    put_number(a, 2, 0);  // Reserved
    put_text(a, 1, "");   // The default exchange
    put_text(a, 1, a->queue);
    put_number(a, 1, 1);  // Mandatory: a message that reaches no queue fails the run.
    end_frame(a);
    begin_frame(a, HEADER, 1);
    put_number(a, 4, BASIC);
    put_number(a, 8, options.size);
    put_number(a, 2, HAS_HEADERS | HAS_DELIVERY_MODE | HAS_MESSAGE_ID);
    put_table(a, "traceparent", "00-8d3f62c1b7a94e05a1c6f49027be53d8-6e41b90000000000-01");
    put_number(a, 1, PERSISTENT);
    put_text(a, 1, "5f0c9a7e-31d4-4b6e-9c28-d70000000000");
    end_frame(a);
    begin_frame(a, BODY, 1);
    for (long byte = 0; byte < options.size; byte++) *a->end++ = random();
    end_frame(a);
}

static void declare_queue(struct client *a) {
    begin_queue_method(a, DECLARE);
    put_number(a, 1, DURABLE);
    put_table(a, "x-queue-type", "quorum");
    request(a);
}

static void start_publisher(struct client *a) {
    begin_method(a, SELECT);
    put_number(a, 1, 0);  // No flags
    request(a);
    for (; a->capacity < options.window && a->end - a->buffer < BUFFER_SIZE; a->capacity++) put_publish(a);
    a->length = (a->end - a->buffer) / a->capacity;
    a->end = a->buffer;
    a->connection.produce = produce_publishes;
}

static void start_worker(struct client *a) {
    begin_method(a, QOS);
    put_number(a, 4, 0);  // Any number of bytes
    put_number(a, 2, 1);  // One unacknowledged message
    put_number(a, 1, 0);  // For each consumer
    request(a);
    begin_queue_method(a, CONSUME);
    put_text(a, 1, options.consumer);
    put_number(a, 1, 0);  // No flags, so each message needs an acknowledgement
    put_number(a, 4, 0);  // No arguments
    request(a);
}

struct connection *amqp_open(int id) {
    if (options.size >= FRAME_MAX - FRAME_HEAD) errx(2, "amqp=1 needs a size that fits into one frame");
    struct client *a = allocate(1, sizeof *a);
    sprintf(a->queue, "%.100s.%03ld", options.subject, id % options.topics);
    a->connection.produce = produce_acknowledgement;
    connection_dial(&a->connection, id);
    fcntl(a->connection.socket, F_SETFL, O_NONBLOCK);
    log_in(a);
    if (id < options.topics) declare_queue(a);
    if (id < options.connections) start_publisher(a);
    else start_worker(a);
    return &a->connection;
}

void amqp_delete_queue(struct connection *c) {
    struct client *a = (struct client *)c;
    begin_queue_method(a, DELETE);
    put_number(a, 1, 0);  // No conditions
    request(a);
}
