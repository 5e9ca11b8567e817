// Measures the C client in the way that `wiber bench client` measures the Swift client.
//
// Usage: client_rate URL MODE[:SIZE] COUNT [CA_FILE]. It prints the messages per second.
// The modes are pub, pubsub, stored, and the loads of `--topic`, which delete their stream.
#include <nats/nats.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *subject = "bench.client";
static long count;
static long received;
static sem_t finished;
static char payload[1 << 20];
static int size = 128;

static void check(natsStatus status) {
    if (status == NATS_OK) return;
    fprintf(stderr, "%s\n", natsStatus_GetText(status));
    exit(1);
}

static void receive(natsConnection *connection, natsSubscription *subscription, natsMsg *message,
                    void *context) {
    (void)connection, (void)subscription, (void)context;
    natsMsg_Destroy(message);
    if (++received == count) sem_post(&finished);
}

// Connects with TLS if there is an authority.
static natsConnection *connect_to(const char *url, const char *authority) {
    natsOptions *options;
    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, url));
    check(natsOptions_SetTimeout(options, 60000));
    if (authority) {
        check(natsOptions_SetSecure(options, true));
        check(natsOptions_LoadCATrustedCertificates(options, authority));
        check(natsOptions_SetExpectedHostname(options, "localhost"));
    }
    natsConnection *connection;
    check(natsConnection_Connect(&connection, options));
    return connection;
}

static void refused(jsCtx *stream, jsPubAckErr *error, void *context) {
    (void)stream, (void)context;
    check(error->Err);
}

// Creates a stream for the subject, to which 1,000 publishes may be in flight.
static jsCtx *create_stream(natsConnection *connection) {
    jsOptions options;
    jsOptions_Init(&options);
    options.Wait = options.PublishAsync.StallWait = 60000;
    options.PublishAsync.MaxPending = 1000;
    options.PublishAsync.ErrHandler = refused;
    jsCtx *stream;
    check(natsConnection_JetStream(&stream, connection, &options));
    jsStreamConfig configuration;
    jsStreamConfig_Init(&configuration);
    configuration.Name = "bench";
    configuration.Subjects = &subject;
    configuration.SubjectsLen = 1;
    check(js_AddStream(NULL, stream, &configuration, NULL, NULL));
    return stream;
}

static void fill(jsCtx *stream) {
    for (long sent = 0; sent < count; sent++) {
        check(js_PublishAsync(stream, subject, payload, size, NULL));
    }
    check(js_PublishAsyncComplete(stream, NULL));
}

static void publish_each(jsCtx *stream) {
    for (long sent = 0; sent < count; sent++) {
        check(js_Publish(NULL, stream, subject, payload, size, NULL, NULL));
    }
}

static void pull(jsCtx *stream) {
    natsSubscription *subscription;
    check(js_PullSubscribe(&subscription, stream, subject, "bench", NULL, NULL, NULL));
    // A larger batch of large messages would make the server drop a slow reader.
    long batch = size > 8192 ? (8 << 20) / size : 1000;
    while (received < count) {
        natsMsgList list;
        int wanted = count - received < batch ? count - received : batch;
        check(natsSubscription_Fetch(&list, subscription, wanted, 60000, NULL));
        for (int index = 0; index < list.Count; index++) {
            natsMsg *message = list.Msgs[index];
            check(++received < count ? natsMsg_Ack(message, NULL)
                                     : natsMsg_AckSync(message, NULL, NULL));
        }
        natsMsgList_Destroy(&list);
    }
}

static void read_in_order(jsCtx *stream) {
    jsSubOptions options;
    jsSubOptions_Init(&options);
    options.Ordered = true;
    natsSubscription *subscription;
    check(js_Subscribe(&subscription, stream, subject, receive, NULL, NULL, &options, NULL));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    sem_wait(&finished);
}

// Runs one load on a temporary stream, and returns whether the mode names one.
static bool measure_topic(const char *mode, natsConnection *connection) {
    void (*load)(jsCtx *) = strcmp(mode, "awaited") == 0     ? publish_each
                            : strcmp(mode, "pipelined") == 0 ? fill
                            : strcmp(mode, "pull") == 0      ? pull
                            : strcmp(mode, "ordered") == 0   ? read_in_order
                                                             : NULL;
    if (!load) return false;
    jsCtx *stream = create_stream(connection);
    if (load == pull || load == read_in_order) fill(stream);
    int64_t start = nats_NowInNanoSeconds();
    load(stream);
    printf("%.0f\n", count * 1e9 / (nats_NowInNanoSeconds() - start));
    check(js_DeleteStream(stream, "bench", NULL, NULL));
    return true;
}

int main(int argc, char **argv) {
    if (argc != 4 && argc != 5) {
        printf("Usage: client_rate URL pub|pubsub|stored|awaited|pipelined|pull|ordered[:SIZE]"
               " COUNT [CA_FILE]\n");
        return 64;
    }
    count = atol(argv[3]);
    char *colon = strchr(argv[2], ':');
    if (colon) *colon = 0, size = atoi(colon + 1);
    if (size < 0 || size > (int)sizeof payload) check(NATS_INVALID_ARG);
    memset(payload, 'x', size);
    sem_init(&finished, 0, 0);
    int subscribes = strcmp(argv[2], "pubsub") == 0;
    natsConnection *publisher = connect_to(argv[1], argv[4]);
    if (measure_topic(argv[2], publisher)) return 0;
    natsConnection *subscriber = connect_to(argv[1], argv[4]);
    jsCtx *stream = strcmp(argv[2], "stored") == 0 ? create_stream(publisher) : NULL;
    if (subscribes) {
        natsSubscription *subscription;
        check(natsConnection_Subscribe(&subscription, subscriber, subject, receive, NULL));
        check(natsSubscription_SetPendingLimits(subscription, -1, -1));
        check(natsConnection_Flush(subscriber));
    }
    int64_t start = nats_NowInNanoSeconds();
    for (long sent = 0; sent < count; sent++) {
        check(stream ? js_PublishAsync(stream, subject, payload, size, NULL)
                     : natsConnection_Publish(publisher, subject, payload, size));
    }
    if (stream) check(js_PublishAsyncComplete(stream, NULL));
    check(natsConnection_Flush(publisher));
    if (subscribes) sem_wait(&finished);
    printf("%.0f\n", count * 1e9 / (nats_NowInNanoSeconds() - start));
    return 0;
}
