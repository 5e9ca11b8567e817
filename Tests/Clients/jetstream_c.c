// Uses JetStream through the C client, with the arguments and the output of jetstream_py.py.

#include <inttypes.h>
#include <nats/nats.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// Milliseconds after which a request counts as lost.
static const int64_t timeout = 1000;
// Milliseconds between two publishes.
static const int64_t pace = 10;
static const int64_t ack_wait_nanoseconds = 3000000000;

static void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    nats_PrintLastErrorStack(stderr);
    exit(1);
}

// Calls the client library, and exits on an error.
#define MUST(call)                                                                  \
    do {                                                                            \
        natsStatus status_ = (call);                                                \
        if (status_ != NATS_OK) fail(#call, natsStatus_GetText(status_));           \
    } while (0)

// Reports an error that a failover can cause.
static bool succeeded(natsStatus status)
{
    if (status == NATS_OK) return true;
    fprintf(stderr, "%s\n", natsStatus_GetText(status));
    nats_Sleep(pace);
    return false;
}

static void create(jsCtx *stream, int replicas)
{
    jsStreamConfig config;
    MUST(jsStreamConfig_Init(&config));
    config.Name = "S";
    config.Subjects = (const char *[]){"s.>"};
    config.SubjectsLen = 1;
    config.Replicas = replicas;
    MUST(js_AddStream(NULL, stream, &config, NULL, NULL));
}

static void publish(jsCtx *stream, int count)
{
    for (int number = 1; number <= count;) {
        char text[16];
        int length = snprintf(text, sizeof text, "%d", number);
        jsPubOptions options = {.MaxWait = timeout, .MsgId = text};
        jsPubAck *ack = NULL;
        if (!succeeded(js_Publish(&ack, stream, "s.a", text, length, &options, NULL))) continue;
        printf("stored %" PRIu64 " %d\n", ack->Sequence, number++);
        jsPubAck_Destroy(ack);
        nats_Sleep(pace);
    }
}

// Reports a message, and returns its stream sequence.
static uint64_t delivered(natsMsg *message)
{
    jsMsgMetaData *metadata = NULL;
    const char *id = NULL;
    MUST(natsMsg_GetMetaData(&metadata, message));
    MUST(natsMsgHeader_Get(message, "Nats-Msg-Id", &id));
    if (strcmp(natsMsg_GetSubject(message), "s.a") != 0 || strcmp(id, natsMsg_GetData(message)) != 0)
        fail("unexpected message", natsMsg_GetSubject(message));
    uint64_t sequence = metadata->Sequence.Stream;
    jsMsgMetaData_Destroy(metadata);
    printf("delivered %" PRIu64 " %s\n", sequence, id);
    return sequence;
}

static void acknowledge(natsMsg *message, natsSubscription *subscription, int rest_of_batch)
{
    uint64_t sequence = delivered(message);
    jsOptions options = {.Wait = timeout};
    if (!succeeded(natsMsg_AckSync(message, &options, NULL))) return;
    int pending = 0;
    MUST(natsSubscription_GetPending(subscription, &pending, NULL));
    printf("confirmed %" PRIu64 " %d\n", sequence, rest_of_batch + pending);
}

static void pull(jsCtx *stream, const char *name)
{
    jsSubOptions options;
    MUST(jsSubOptions_Init(&options));
    options.Config.AckWait = ack_wait_nanoseconds;
    natsSubscription *subscription = NULL;
    MUST(js_PullSubscribe(&subscription, stream, "s.>", name, NULL, &options, NULL));
    while (true) {
        natsMsgList batch = {0};
        if (!succeeded(natsSubscription_Fetch(&batch, subscription, 10, timeout, NULL))) continue;
        for (int index = 0; index < batch.Count; index++)
            acknowledge(batch.Msgs[index], subscription, batch.Count - index - 1);
        natsMsgList_Destroy(&batch);
    }
}

// Consumes through a durable push consumer, or through an ordered one if `name` is NULL.
static void push(jsCtx *stream, const char *name)
{
    jsSubOptions options;
    MUST(jsSubOptions_Init(&options));
    options.Ordered = name == NULL;
    options.Config.Durable = name;
    if (name) options.Config.AckWait = ack_wait_nanoseconds;
    natsSubscription *subscription = NULL;
    MUST(js_SubscribeSync(&subscription, stream, "s.>", NULL, &options, NULL));
    while (true) {
        natsMsg *message = NULL;
        if (!succeeded(natsSubscription_NextMsg(&message, subscription, 60 * timeout))) continue;
        if (name) acknowledge(message, subscription, 0);
        else delivered(message);
        natsMsg_Destroy(message);
    }
}

int main(int count, char **arguments)
{
    if (count != 4) fail("usage", "ROLE ARGUMENT URL,URL,...");
    const char *role = arguments[1], *argument = arguments[2];
    setvbuf(stdout, NULL, _IOLBF, 0);
    const char *urls[8];
    int url_count = 0;
    for (char *url = strtok(arguments[3], ","); url && url_count < 8; url = strtok(NULL, ","))
        urls[url_count++] = url;
    natsOptions *options = NULL;
    MUST(natsOptions_Create(&options));
    MUST(natsOptions_SetServers(options, urls, url_count));
    MUST(natsOptions_SetNoRandomize(options, true));
    MUST(natsOptions_SetReconnectWait(options, 10 * pace));
    natsConnection *connection = NULL;
    MUST(natsConnection_Connect(&connection, options));
    jsCtx *stream = NULL;
    MUST(natsConnection_JetStream(&stream, connection, NULL));

    if (strcmp(role, "create") == 0) create(stream, atoi(argument));
    else if (strcmp(role, "publish") == 0) publish(stream, atoi(argument));
    else if (strcmp(role, "pull") == 0) pull(stream, argument);
    else if (strcmp(role, "push") == 0) push(stream, argument);
    else if (strcmp(role, "ordered") == 0) push(stream, NULL);
    else fail(role, "is no role");
    jsCtx_Destroy(stream);
    natsConnection_Destroy(connection);
    natsOptions_Destroy(options);
    nats_Close();
    return 0;
}
