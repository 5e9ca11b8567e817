// Measures the C client in the way that `wiber bench client` measures the Swift client.
//
// Usage: client_rate URL pub|pubsub|stored COUNT [CA_FILE]. It prints the messages per second.
#include <nats/nats.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *subject = "bench.client";
static long count;
static long received;
static sem_t finished;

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

int main(int argc, char **argv) {
    if (argc != 4 && argc != 5) {
        printf("Usage: client_rate URL pub|pubsub|stored COUNT [CA_FILE]\n");
        return 64;
    }
    count = atol(argv[3]);
    int subscribes = strcmp(argv[2], "pubsub") == 0;
    natsConnection *publisher = connect_to(argv[1], argv[4]);
    natsConnection *subscriber = connect_to(argv[1], argv[4]);
    jsCtx *stream = strcmp(argv[2], "stored") == 0 ? create_stream(publisher) : NULL;
    sem_init(&finished, 0, 0);
    if (subscribes) {
        natsSubscription *subscription;
        check(natsConnection_Subscribe(&subscription, subscriber, subject, receive, NULL));
        check(natsSubscription_SetPendingLimits(subscription, -1, -1));
        check(natsConnection_Flush(subscriber));
    }
    char payload[128];
    memset(payload, 'x', sizeof payload);
    int64_t start = nats_NowInNanoSeconds();
    for (long sent = 0; sent < count; sent++) {
        check(stream ? js_PublishAsync(stream, subject, payload, sizeof payload, NULL)
                     : natsConnection_Publish(publisher, subject, payload, sizeof payload));
    }
    if (stream) check(js_PublishAsyncComplete(stream, NULL));
    check(natsConnection_Flush(publisher));
    if (subscribes) sem_wait(&finished);
    printf("%.0f\n", count * 1e9 / (nats_NowInNanoSeconds() - start));
    return 0;
}
