// The load generator of mqtt.py, which speaks MQTT 3.1.1 and prints its result as JSON.
//
//     mqtt_load rate PUBLISHERS WINDOW SECONDS PORT...
//     mqtt_load sessions COUNT WINDOW SECONDS PORT...
//
// `rate` publishes with QoS 1 to one persistent session, and counts the time until that has every
// message. `sessions` opens persistent sessions with one subscription each, WINDOW at a time, and
// keeps them open until its standard input ends. For each input line `WINDOW SECONDS`, the sessions
// take turns to publish to each other, with WINDOW messages on their way. Connections use the ports
// in turn.

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { CONNECT = 1, CONNACK, PUBLISH, PUBACK, SUBSCRIBE = 8, SUBACK };
// Publishers pause while the subscriber is BACKLOG_MAX messages behind.
enum { PAYLOAD = 128, BACKLOG_MAX = 10000, PATIENCE_SECONDS = 30, PACKET_MAX = 256 };

typedef struct {
    int socket, unacknowledged;
    bool is_subscriber;
    uint16_t last_id;
    char topic[48];
    // The start of a packet whose end has not arrived.
    uint8_t partial[PACKET_MAX];
    size_t partial_length;
} Client;

static int poller, port_count;
static char **ports;
static long ready, sent, acknowledged, received;
// The output for one client, which is flushed before the next client is served.
static uint8_t output[1 << 16];
static size_t output_length;

static void require(bool condition, const char *problem) {
    if (condition) return;
    fprintf(stderr, "%s%s%s\n", problem, errno ? ": " : "", errno ? strerror(errno) : "");
    exit(1);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void flush(Client *client) {
    for (size_t done = 0; done < output_length;) {
        ssize_t count = send(client->socket, output + done, output_length - done, MSG_NOSIGNAL);
        require(count > 0, "cannot send");
        done += count;
    }
    output_length = 0;
}

static void put(const void *bytes, size_t length) {
    memcpy(output + output_length, bytes, length);
    output_length += length;
}

static void put_short(uint16_t value) { put((uint8_t[]){value >> 8, value & 255}, 2); }

static void put_string(const char *text) {
    put_short(strlen(text));
    put(text, strlen(text));
}

static void begin(Client *client, int type, int flags, size_t length) {
    if (output_length + PACKET_MAX > sizeof output) flush(client);
    output[output_length++] = type << 4 | flags;
    if (length > 127) output[output_length++] = (length & 127) | 128;
    output[output_length++] = length > 127 ? length >> 7 : length;
}

static void open_client(Client *client, int number, bool is_subscriber) {
    struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(atoi(ports[number % port_count])),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    client->is_subscriber = is_subscriber;
    client->socket = socket(AF_INET, SOCK_STREAM, 0);
    require(client->socket >= 0, "cannot open a socket");
    require(!connect(client->socket, (struct sockaddr *)&address, sizeof address), "cannot connect");
    setsockopt(client->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    epoll_ctl(poller, EPOLL_CTL_ADD, client->socket, &event);
    char name[32];
    snprintf(name, sizeof name, "load%dn%d", getpid(), number);
    begin(client, CONNECT, 0, 12 + strlen(name));
    put_string("MQTT");
    put((uint8_t[]){4, is_subscriber ? 0 : 2, 0, 0}, 4);
    put_string(name);
    flush(client);
}

static void handle(Client *client, int first, const uint8_t *body) {
    switch (first >> 4) {
    case CONNACK:
        require(body[1] == 0, "the server refused a connection");
        if (!client->is_subscriber) {
            ready++;
            break;
        }
        begin(client, SUBSCRIBE, 2, 5 + strlen(client->topic));
        put_short(1);
        put_string(client->topic);
        put("\1", 1);
        break;
    case SUBACK:
        require(body[2] == 1, "the server did not grant QoS 1");
        ready++;
        break;
    case PUBLISH:
        require((first & 6) == 2, "a message did not arrive with QoS 1");
        if (!(first & 8)) received++;  // A duplicate does not count.
        begin(client, PUBACK, 0, 2);
        put(body + 2 + body[1], 2);
        break;
    case PUBACK:
        client->unacknowledged--;
        acknowledged++;
        break;
    }
}

static void read_packets(Client *client) {
    static uint8_t input[1 << 18];
    size_t length = client->partial_length, offset = 0;
    memcpy(input, client->partial, length);
    ssize_t count = read(client->socket, input + length, sizeof input - length);
    require(count > 0, "the server closed a connection");
    length += count;
    while (length - offset >= 4) {
        const uint8_t *packet = input + offset;
        size_t header = packet[1] > 127 ? 3 : 2;
        size_t size = header + (header == 3 ? (packet[1] & 127) | packet[2] << 7 : packet[1]);
        require(size <= PACKET_MAX, "a packet is too large");
        if (size > length - offset) break;
        handle(client, packet[0], packet + header);
        offset += size;
    }
    client->partial_length = length - offset;
    memcpy(client->partial, input + offset, client->partial_length);
    flush(client);
}

static void await_packets(void) {
    struct epoll_event events[256];
    int count = epoll_wait(poller, events, 256, PATIENCE_SECONDS * 1000);
    require(count > 0, "the server has stopped answering, or has lost messages");
    for (int index = 0; index < count; index++) read_packets(events[index].data.ptr);
}

static void publish(Client *client, const char *topic) {
    static const uint8_t payload[PAYLOAD];
    client->last_id = client->last_id % UINT16_MAX + 1;
    begin(client, PUBLISH, 2, 4 + strlen(topic) + PAYLOAD);
    put_string(topic);
    put_short(client->last_id);
    put(payload, PAYLOAD);
    client->unacknowledged++;
    sent++;
}

static void fill_window(Client *client, int window) {
    while (client->unacknowledged < window) publish(client, client->topic);
    flush(client);
}

static void exchange(Client *clients, int count, int window, double seconds) {
    double start = now();
    long before = sent;
    do {
        while (sent - received < window && sent - acknowledged < window) {
            Client *client = &clients[sent % count];
            publish(client, clients[(sent + 1) % count].topic);
            flush(client);
        }
        await_packets();
    } while (now() < start + seconds);
    while (received < sent || acknowledged < sent) await_packets();
    printf("{\"messages\": %ld, \"seconds\": %.3f}\n", sent - before, now() - start);
    fflush(stdout);
}

static void measure_rate(Client *clients, int count, int window, double seconds) {
    for (int index = 0; index <= count; index++) {
        char *topic = clients[index].topic;
        snprintf(topic, sizeof clients->topic, index < count ? "load/%d/%d" : "load/%d/+", getpid(), index);
        open_client(&clients[index], index, index == count);
        while (ready <= index) await_packets();
    }
    double start = now();
    do {
        for (int index = 0; index < count && sent - received < BACKLOG_MAX; index++) {
            fill_window(&clients[index], window);
        }
        await_packets();
    } while (now() < start + seconds);
    while (received < sent || acknowledged < sent) await_packets();
    printf("{\"rate\": %.0f}\n", sent / (now() - start));
}

static void hold_sessions(Client *clients, int count, int window, double seconds) {
    double start = now();
    int opened = 0;
    do {
        for (; opened < count && opened - ready < window && now() < start + seconds; opened++) {
            snprintf(clients[opened].topic, sizeof clients->topic, "devices/%d/%d", getpid(), opened);
            open_client(&clients[opened], opened, true);
        }
        if (ready < opened) await_packets();
    } while (ready < opened || (opened < count && now() < start + seconds));
    printf("{\"sessions\": %d, \"seconds\": %.1f}\n", opened, now() - start);
    fflush(stdout);
    while (scanf("%d %lf", &window, &seconds) == 2) exchange(clients, opened, window, seconds);
}

int main(int count, char **words) {
    require(count > 5, "Usage: mqtt_load rate|sessions COUNT WINDOW SECONDS PORT...");
    ports = words + 5;
    port_count = count - 5;
    poller = epoll_create1(0);
    Client *clients = calloc(atoi(words[2]) + 1, sizeof *clients);
    require(clients != NULL, "cannot allocate the clients");
    (strcmp(words[1], "rate") ? hold_sessions : measure_rate)(clients, atoi(words[2]), atoi(words[3]), atof(words[4]));
}
