// Exercises the C client. The arguments are a scenario and the URLs of nodes, as for nats_py.py.
//
// A failure is printed, and the process exits with status 1.

#include <nats/nats.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    exit(1);
}

// Calls the client library, and fails the scenario on an error.
#define MUST(call)                                                                  \
    do {                                                                            \
        natsStatus status_ = (call);                                                \
        if (status_ != NATS_OK) fail(#call, natsStatus_GetText(status_));           \
    } while (0)

#define EXPECT(condition)                                                           \
    do {                                                                            \
        if (!(condition)) fail("expected", #condition);                             \
    } while (0)

static const int64_t patience = 10000;  // Milliseconds.

static natsConnection *connect_to(const char *url)
{
    natsConnection *connection = NULL;
    MUST(natsConnection_ConnectTo(&connection, url));
    return connection;
}

static natsSubscription *subscribe(natsConnection *subscriber, const char *subject)
{
    natsSubscription *subscription = NULL;
    MUST(natsConnection_SubscribeSync(&subscription, subscriber, subject));
    return subscription;
}

// Returns the next message, whose payload must be `text`.
static natsMsg *next(natsSubscription *subscription, const char *text)
{
    natsMsg *message = NULL;
    MUST(natsSubscription_NextMsg(&message, subscription, patience));
    size_t length = (size_t)natsMsg_GetDataLength(message);
    if (length != strlen(text) || memcmp(natsMsg_GetData(message), text, length) != 0)
        fail(text, "another message came");
    return message;
}

// Waits until earlier subscriptions have reached the publisher's node, and earlier messages
// have reached the subscriber.
//
// Nodes forward both in order, so a probe on a new subscription confirms everything before it.
static void wait_until_heard(natsConnection *publisher, natsConnection *subscriber)
{
    static int number = 0;
    char subject[64];
    snprintf(subject, sizeof subject, "probe.%d", number++);
    natsSubscription *probe = subscribe(subscriber, subject);
    MUST(natsConnection_Flush(subscriber));
    for (int64_t end = nats_Now() + patience; nats_Now() < end;) {
        natsMsg *message = NULL;
        MUST(natsConnection_PublishString(publisher, subject, "probe"));
        MUST(natsConnection_Flush(publisher));
        if (natsSubscription_NextMsg(&message, probe, 20) != NATS_OK) continue;
        natsMsg_Destroy(message);
        natsSubscription_Destroy(probe);
        return;
    }
    fail(subject, "is not heard");
}

static void wildcards(natsConnection *sender, natsConnection *subscriber)
{
    natsSubscription *news = subscribe(subscriber, "orders.*.new");
    natsSubscription *all = subscribe(subscriber, "orders.>");
    wait_until_heard(sender, subscriber);
    char subject[64], text[64];
    for (int number = 0; number < 100; number++) {
        natsMsg *message = NULL;
        snprintf(subject, sizeof subject, "orders.%d.new", number);
        snprintf(text, sizeof text, "%d", number);
        MUST(natsMsg_Create(&message, subject, NULL, text, (int)strlen(text)));
        MUST(natsMsgHeader_Set(message, "Key", "Value"));
        MUST(natsConnection_PublishMsg(sender, message));
        natsMsg_Destroy(message);
    }
    MUST(natsConnection_PublishString(sender, "orders", "no"));
    MUST(natsConnection_PublishString(sender, "orders.last.new", "last"));
    MUST(natsConnection_Flush(sender));
    natsSubscription *both[] = {news, all};
    for (int index = 0; index < 2; index++) {
        for (int number = 0; number < 100; number++) {
            const char *value = NULL;
            snprintf(subject, sizeof subject, "orders.%d.new", number);
            snprintf(text, sizeof text, "%d", number);
            natsMsg *message = next(both[index], text);
            EXPECT(strcmp(natsMsg_GetSubject(message), subject) == 0);
            MUST(natsMsgHeader_Get(message, "Key", &value));
            EXPECT(strcmp(value, "Value") == 0);
            natsMsg_Destroy(message);
        }
        natsMsg_Destroy(next(both[index], "last"));
        natsSubscription_Destroy(both[index]);
    }
}

static void queue_groups(natsConnection *sender, natsConnection *subscriber)
{
    natsSubscription *members[3] = {NULL};
    for (int index = 0; index < 3; index++)
        MUST(natsConnection_QueueSubscribeSync(&members[index], subscriber, "jobs", "workers"));
    wait_until_heard(sender, subscriber);
    char text[64];
    for (int number = 0; number < 600; number++) {
        snprintf(text, sizeof text, "%d", number);
        MUST(natsConnection_PublishString(sender, "jobs", text));
    }
    wait_until_heard(sender, subscriber);
    int times[600] = {0};
    for (int index = 0; index < 3; index++) {
        uint64_t pending = 0;
        MUST(natsSubscription_QueuedMsgs(members[index], &pending));
        EXPECT(pending > 100);
        for (; pending > 0; pending--) {
            natsMsg *message = NULL;
            MUST(natsSubscription_NextMsg(&message, members[index], patience));
            snprintf(text, sizeof text, "%.*s", natsMsg_GetDataLength(message),
                     natsMsg_GetData(message));
            long number = strtol(text, NULL, 10);
            EXPECT(number >= 0 && number < 600);
            times[number]++;
            natsMsg_Destroy(message);
        }
        natsSubscription_Destroy(members[index]);
    }
    for (int number = 0; number < 600; number++) EXPECT(times[number] == 1);
}

static void answer(natsConnection *subscriber, natsSubscription *service, natsMsg *request,
                   void *none)
{
    (void)service, (void)none;
    char text[64];
    int length = natsMsg_GetDataLength(request);
    snprintf(text, sizeof text, "re: %.*s", length, natsMsg_GetData(request));
    MUST(natsConnection_PublishString(subscriber, natsMsg_GetReply(request), text));
    natsMsg_Destroy(request);
}

static void requests(natsConnection *sender, natsConnection *subscriber)
{
    natsSubscription *service = NULL;
    natsMsg *reply = NULL;
    MUST(natsConnection_QueueSubscribe(&service, subscriber, "service", "q", answer, NULL));
    wait_until_heard(sender, subscriber);
    char text[64], expected[64];
    for (int number = 0; number < 50; number++) {
        snprintf(text, sizeof text, "%d", number);
        snprintf(expected, sizeof expected, "re: %d", number);
        MUST(natsConnection_RequestString(&reply, sender, "service", text, patience));
        EXPECT((size_t)natsMsg_GetDataLength(reply) == strlen(expected));
        EXPECT(memcmp(natsMsg_GetData(reply), expected, strlen(expected)) == 0);
        natsMsg_Destroy(reply);
    }
    natsStatus status =
        natsConnection_RequestString(&reply, sender, "nobody.there", "", patience);
    EXPECT(status == NATS_NO_RESPONDERS);
    natsSubscription_Destroy(service);
}

static void limits(natsConnection *sender, natsConnection *subscriber)
{
    natsSubscription *limited = subscribe(subscriber, "limited");
    natsSubscription *large = subscribe(subscriber, "large");
    MUST(natsSubscription_AutoUnsubscribe(limited, 3));
    wait_until_heard(sender, subscriber);
    char text[64];
    for (int number = 0; number < 10; number++) {
        snprintf(text, sizeof text, "%d", number);
        MUST(natsConnection_PublishString(sender, "limited", text));
    }
    int64_t most = natsConnection_GetMaxPayload(sender);
    EXPECT(most == 1 << 20);
    char *payload = malloc((size_t)most);
    memset(payload, 'x', (size_t)most);
    MUST(natsConnection_Publish(sender, "large", payload, (int)most));
    MUST(natsConnection_Publish(sender, "large", NULL, 0));
    MUST(natsConnection_Flush(sender));
    natsMsg *message = NULL;
    MUST(natsSubscription_NextMsg(&message, large, patience));
    EXPECT(natsMsg_GetDataLength(message) == most);
    EXPECT(memcmp(natsMsg_GetData(message), payload, (size_t)most) == 0);
    natsMsg_Destroy(message);
    natsMsg_Destroy(next(large, ""));
    for (int number = 0; number < 3; number++) {
        snprintf(text, sizeof text, "%d", number);
        natsMsg_Destroy(next(limited, text));
    }
    EXPECT(natsSubscription_NextMsg(&message, limited, patience) == NATS_MAX_DELIVERED_MSGS);
    free(payload);
    natsSubscription_Destroy(limited);
    natsSubscription_Destroy(large);
}

// State that a draining subscription's callback shares with the scenario.
struct gate {
    int is_open;
    int heard;
};

// Blocks on the first message until the gate is open.
static void hold(natsConnection *subscriber, natsSubscription *drained, natsMsg *message,
                 void *closure)
{
    (void)subscriber, (void)drained;
    struct gate *gate = closure;
    while (!__atomic_load_n(&gate->is_open, __ATOMIC_SEQ_CST)) nats_Sleep(1);
    __atomic_add_fetch(&gate->heard, 1, __ATOMIC_SEQ_CST);
    natsMsg_Destroy(message);
}

static void wait_until_closed(natsConnection *leaving)
{
    int64_t end = nats_Now() + patience;
    while (!natsConnection_IsClosed(leaving) && nats_Now() < end) nats_Sleep(1);
    EXPECT(natsConnection_IsClosed(leaving));
}

// A draining subscriber handles all pending messages before it closes.
static void drain_subscriber(natsConnection *sender, const char *url)
{
    natsConnection *leaving = connect_to(url);
    natsSubscription *subscription = NULL;
    struct gate gate = {0};
    MUST(natsConnection_Subscribe(&subscription, leaving, "drained", hold, &gate));
    wait_until_heard(sender, leaving);
    for (int number = 0; number < 5000; number++)
        MUST(natsConnection_PublishString(sender, "drained", "before"));
    MUST(natsConnection_Flush(sender));
    MUST(natsConnection_DrainTimeout(leaving, patience));
    __atomic_store_n(&gate.is_open, 1, __ATOMIC_SEQ_CST);
    wait_until_closed(leaving);
    EXPECT(__atomic_load_n(&gate.heard, __ATOMIC_SEQ_CST) == 5000);
    natsSubscription_Destroy(subscription);
    natsConnection_Destroy(leaving);
}

// A draining publisher delivers its messages without an explicit flush.
static void drain_sender(const char *url, natsConnection *subscriber)
{
    natsConnection *leaving = connect_to(url);
    natsSubscription *parting = subscribe(subscriber, "parting");
    wait_until_heard(leaving, subscriber);
    char text[64];
    for (int number = 0; number < 5000; number++) {
        snprintf(text, sizeof text, "%d", number);
        MUST(natsConnection_PublishString(leaving, "parting", text));
    }
    MUST(natsConnection_DrainTimeout(leaving, patience));
    wait_until_closed(leaving);
    for (int number = 0; number < 5000; number++) {
        snprintf(text, sizeof text, "%d", number);
        natsMsg_Destroy(next(parting, text));
    }
    natsSubscription_Destroy(parting);
    natsConnection_Destroy(leaving);
}

static void basics(char **urls, int count)
{
    natsConnection *sender = connect_to(urls[0]), *subscriber = connect_to(urls[count - 1]);
    wildcards(sender, subscriber);
    queue_groups(sender, subscriber);
    requests(sender, subscriber);
    limits(sender, subscriber);
    drain_subscriber(sender, urls[0]);
    drain_sender(urls[0], subscriber);
    natsConnection_Destroy(sender);
    natsConnection_Destroy(subscriber);
}

// Publishes to a topic, and compares the acknowledgement with the expected JSON.
static void store(natsConnection *sender, const char *subject, const char *text, const char *id,
                  const char *expected)
{
    natsMsg *message = NULL, *reply = NULL;
    MUST(natsMsg_Create(&message, subject, NULL, text, (int)strlen(text)));
    if (id != NULL) MUST(natsMsgHeader_Set(message, "Nats-Msg-Id", id));
    MUST(natsConnection_RequestMsg(&reply, sender, message, patience));
    if ((size_t)natsMsg_GetDataLength(reply) != strlen(expected)
        || memcmp(natsMsg_GetData(reply), expected, strlen(expected)) != 0)
        fail(expected, natsMsg_GetData(reply));
    natsMsg_Destroy(message);
    natsMsg_Destroy(reply);
}

static void stored(char **urls, int count)
{
    natsConnection *sender = connect_to(urls[0]), *subscriber = connect_to(urls[count - 1]);
    natsSubscription *all = subscribe(subscriber, "orders.>");
    wait_until_heard(sender, subscriber);
    char text[64], expected[64];
    for (int number = 1; number <= 50; number++) {
        snprintf(text, sizeof text, "%d", number);
        snprintf(expected, sizeof expected, "{\"stream\":\"orders\",\"seq\":%d}", number);
        store(sender, "orders.new", text, NULL, expected);
    }
    const char *first = "{\"stream\":\"orders\",\"seq\":51}";
    const char *again = "{\"stream\":\"orders\",\"seq\":51,\"duplicate\":true}";
    store(sender, "orders", "once", "an id", first);
    store(sender, "orders", "once", "an id", again);
    MUST(natsConnection_PublishString(sender, "orders.quiet", "nobody waits for this one"));
    MUST(natsConnection_Flush(sender));
    for (int number = 1; number <= 50; number++) {
        snprintf(text, sizeof text, "%d", number);
        natsMsg_Destroy(next(all, text));
    }
    natsMsg_Destroy(next(all, "nobody waits for this one"));
    natsSubscription_Destroy(all);
    natsConnection_Destroy(sender);
    natsConnection_Destroy(subscriber);
}

// The client reconnects to a discovered node when its own node dies.
static void reconnect(char **urls, pid_t process)
{
    natsOptions *options = NULL;
    natsConnection *client = NULL, *other = connect_to(urls[1]);
    MUST(natsOptions_Create(&options));
    MUST(natsOptions_SetURL(options, urls[0]));
    MUST(natsOptions_SetReconnectWait(options, 20));
    MUST(natsOptions_SetMaxReconnect(options, 500));
    MUST(natsConnection_Connect(&client, options));
    int known = 0;
    for (int64_t end = nats_Now() + patience; known < 3 && nats_Now() < end; nats_Sleep(1)) {
        char **servers = NULL;
        MUST(natsConnection_GetServers(client, &servers, &known));
        for (int index = 0; index < known; index++) free(servers[index]);
        free(servers);
    }
    EXPECT(known >= 3);
    natsSubscription *after = subscribe(client, "after");
    wait_until_heard(other, client);
    kill(process, SIGKILL);
    natsStatistics *statistics = NULL;
    MUST(natsStatistics_Create(&statistics));
    uint64_t times = 0;
    for (int64_t end = nats_Now() + patience; times == 0 && nats_Now() < end; nats_Sleep(1)) {
        MUST(natsConnection_GetStats(client, statistics));
        MUST(natsStatistics_GetCounts(statistics, NULL, NULL, NULL, NULL, &times));
        if (natsConnection_Status(client) != NATS_CONN_STATUS_CONNECTED) times = 0;
    }
    EXPECT(times > 0);
    wait_until_heard(other, client);
    char text[64];
    for (int number = 0; number < 100; number++) {
        snprintf(text, sizeof text, "%d", number);
        MUST(natsConnection_PublishString(other, "after", text));
    }
    MUST(natsConnection_Flush(other));
    for (int number = 0; number < 100; number++) {
        snprintf(text, sizeof text, "%d", number);
        natsMsg_Destroy(next(after, text));
    }
    natsStatistics_Destroy(statistics);
    natsSubscription_Destroy(after);
    natsConnection_Destroy(client);
    natsConnection_Destroy(other);
    natsOptions_Destroy(options);
}

// Stores a message with each mechanism. The working directory has the keys.
static void secure(char **urls, int count, const char *nkey)
{
    natsOptions *logins[4] = {NULL};
    for (int index = 0; index < 4; index++) MUST(natsOptions_Create(&logins[index]));
    MUST(natsOptions_SetUserInfo(logins[0], "alice", "password-of-alice"));
    MUST(natsOptions_SetToken(logins[1], "token-of-the-test"));
    MUST(natsOptions_SetNKeyFromSeed(logins[2], nkey, "worker.nk"));
    MUST(natsOptions_LoadCertificatesChain(logins[3], "certs/billing.pem", "certs/billing.key"));
    for (int index = 0; index < 4; index++) {
        natsOptions *options = logins[index];
        natsConnection *client = NULL;
        natsMsg *answer = NULL;
        MUST(natsOptions_SetURL(options, urls[index % count]));
        MUST(natsOptions_SetTimeout(options, 3 * patience));
        MUST(natsOptions_SetSecure(options, true));
        MUST(natsOptions_LoadCATrustedCertificates(options, "certs/ca.pem"));
        MUST(natsConnection_Connect(&client, options));
        MUST(natsConnection_RequestString(&answer, client, "orders", "c", 3 * patience));
        EXPECT(strstr(natsMsg_GetData(answer), "\"error\"") == NULL);
        natsMsg_Destroy(answer);
        natsConnection_Destroy(client);
        natsOptions_Destroy(options);
    }
}

int main(int count, char **arguments)
{
    const char *scenario = count > 2 ? arguments[1] : "";
    if (strcmp(scenario, "basics") == 0) basics(arguments + 2, count - 2);
    else if (strcmp(scenario, "stored") == 0) stored(arguments + 2, count - 2);
    else if (strcmp(scenario, "reconnect") == 0 && count > 4)
        reconnect(arguments + 3, (pid_t)strtol(arguments[2], NULL, 10));
    else if (strcmp(scenario, "secure") == 0 && count > 3) {
        secure(arguments + 3, count - 3, arguments[2]);
        // OpenSSL cleans up at exit, so the library's threads must have ended by then.
        MUST(nats_CloseAndWait(3 * patience));
        return 0;
    } else fail(scenario, "is no scenario: basics, stored, reconnect or secure, then URLs");
    nats_Close();
    return 0;
}
