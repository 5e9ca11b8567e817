// Measures the C client in the way that the clientrate target measures the Swift client.
//
// Usage: client_rate URL pub|pubsub COUNT. It prints the messages per second.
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

int main(int argc, char **argv) {
    if (argc != 4) {
        printf("Usage: client_rate URL pub|pubsub COUNT\n");
        return 64;
    }
    count = atol(argv[3]);
    int subscribes = strcmp(argv[2], "pubsub") == 0;
    natsConnection *publisher, *subscriber;
    check(natsConnection_ConnectTo(&publisher, argv[1]));
    check(natsConnection_ConnectTo(&subscriber, argv[1]));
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
        check(natsConnection_Publish(publisher, subject, payload, sizeof payload));
    }
    check(natsConnection_Flush(publisher));
    if (subscribes) sem_wait(&finished);
    printf("%.0f\n", count * 1e9 / (nats_NowInNanoSeconds() - start));
    return 0;
}
