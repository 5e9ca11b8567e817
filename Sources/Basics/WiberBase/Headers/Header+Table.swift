// swift-format-ignore-file

/// The table of headers, which is the only place in the server that spells out their names.
///
/// A row has the name, the writer, the meaning and the rules. List a new row in its section, whose
/// order is that of `docs/reference/headers.md` and of OpenAPI. The formatter skips this file,
/// because it would give each argument a line of its own.
extension Header {
    /// The rows, by feature.
    package static let sections = [
        timeSection, publishSection, batchSection, scheduleSection, workflowSection, deadSection,
        copySection, requestSection, traceSection, mqttSection, sqsSection, httpSection,
        reservedSection,
    ]

    // MARK: Delays, priorities and time

    package static let delay = Self("Wiber-Delay", .client,
        "A duration such as 30s, or an RFC 3339 time.",
        [.removedInDelay, .refusedAcrossAccounts, .allowedOverHTTP])
    package static let replaces = Self("Wiber-Replaces", .client,
        "The sequence of a delayed message to replace.",
        [.refusedInJob, .removedInDelay, .refusedAcrossAccounts, .allowedOverHTTP])
    package static let due = Self("Wiber-Due", .server,
        "The time at which a delayed message is due.", [.refusedInJob, .removedInDelay])
    package static let delayID = Self("Wiber-Delay-Id", .server,
        "The ID that a message had while it was delayed.", [.refusedInJob, .removedInDelay])
    package static let priority = Self("Wiber-Priority", .client,
        "high, normal or low.", [.allowedOverHTTP])
    package static let eventTime = Self("Wiber-Event-Time", .client,
        "The time of the event, in RFC 3339.", [.allowedOverHTTP])
    package static let late = Self("Wiber-Late", .server,
        "true if the message came too late for its place in event-time order.")
    package static let after = Self("Wiber-After", .client,
        "The hybrid logical time of a cause.", [.removedInDeadLetter, .allowedOverHTTP])
    package static let lamport = Self("Wiber-Lamport", .client,
        "The Lamport time of a cause.", [.removedInDeadLetter, .allowedOverHTTP])

    private static let timeSection = Section(
        "Delays, priorities and time",
        "See [delayed messages](../how-to/publish-and-read.md#send-a-message-with-a-delay),"
            + "\n[priorities](../concepts/sharing-a-consumer.md#message-priorities) and"
            + " [time](../time.md).",
        [.delay, .replaces, .due, .delayID, .priority, .eventTime, .late, .after, .lamport])

    // MARK: Deduplication, conditions and retention

    package static let id = Self("Nats-Msg-Id", .client,
        "The message ID. A repetition is stored once.", [.removedInRun])
    package static let requestHash = Self("Wiber-Request-Hash", .server,
        "A checksum of the subject and the body of a request with an Idempotency-Key.",
        [.removedInDeadLetter, .removedInRun])
    package static let timeToLive = Self("Nats-TTL", .client,
        "The time after which it expires.",
        [.refusedInJob, .removedInDeadLetter, .removedInRun, .allowedOverHTTP, .allowedForKeys])
    package static let conditions = Self(family: "Nats-Expected-", .client,
        "A condition for storing the message.",
        [.removedInDelay, .removedInDeadLetter, .removedInRun])
    package static let expectedTopic = Self("Nats-Expected-Stream", .client,
        "The topic that must capture the subject.", [.refusedInCounter, .allowedOverHTTP])
    package static let expectedSequence = Self("Nats-Expected-Last-Sequence", .client,
        "The topic's last sequence.",
        [.refusedInJob, .refusedInDelay, .refusedInCounter, .allowedOverHTTP])
    package static let expectedID = Self("Nats-Expected-Last-Msg-Id", .client,
        "The ID of the topic's last message.",
        [.refusedInJob, .refusedInDelay, .refusedInCounter, .allowedOverHTTP])
    package static let expectedSubjectSequence = Self(
        "Nats-Expected-Last-Subject-Sequence", .client,
        "The subject's last sequence.",
        [.refusedInJob, .refusedInDelay, .refusedInCounter, .allowedOverHTTP])
    package static let expectedSubject = Self(
        "Nats-Expected-Last-Subject-Sequence-Subject", .client,
        "The subjects to which the previous condition applies.",
        [.refusedInJob, .refusedInDelay, .refusedInCounter, .allowedOverHTTP])
    package static let rollup = Self("Nats-Rollup", .client,
        "sub or all: deletes the earlier messages.",
        [.refusedInJob, .refusedInCounter, .removedInDeadLetter, .removedInRun, .allowedOverHTTP])
    package static let markerReason = Self("Nats-Marker-Reason", .server,
        "Why a delete marker has replaced the last message of a subject.", [.removedInDeadLetter])
    package static let keyOperation = Self("KV-Operation", .client,
        "DEL or PURGE: the message deletes a key of a bucket.")

    private static let publishSection = Section(
        "Deduplication, conditions and retention",
        "See [publish headers](../how-to/use-a-nats-client.md#store-messages-reliably) and"
            + " [retention](../concepts/retention.md).",
        [
            .id, .requestHash, .timeToLive, .conditions, .expectedTopic, .expectedSequence,
            .expectedID, .expectedSubjectSequence, .expectedSubject, .rollup, .markerReason,
            .keyOperation,
        ])

    // MARK: Batches and counters

    package static let batchID = Self("Nats-Batch-Id", .client,
        "The ID of an atomic batch.", [.refusedInDelay])
    package static let batchSequence = Self("Nats-Batch-Sequence", .client,
        "The message's position in its batch, from 1.")
    package static let batchCommit = Self("Nats-Batch-Commit", .client,
        "1 or eob: commits the batch, with or without this message.")
    package static let increment = Self("Nats-Incr", .client,
        "The number to add to a counter.", [.refusedInDelay, .allowedOverHTTP])
    package static let counterSources = Self("Nats-Counter-Sources", .server,
        "The value of a counter in each of the topic's sources.")

    private static let batchSection = Section(
        "Batches and counters",
        "See [JetStream's features](../compatibility.md).",
        [.batchID, .batchSequence, .batchCommit, .increment, .counterSources])

    // MARK: Schedules and jobs

    package static let schedules = Self(family: "Nats-Schedule", .client,
        "A part of a schedule on an ordinary topic.", [.removedInRun])
    package static let schedule = Self("Nats-Schedule", .client,
        "The pattern of a schedule.",
        [.refusedInJob, .refusedInDelay, .refusedAcrossAccounts, .allowedOverHTTP])
    package static let scheduleTarget = Self("Nats-Schedule-Target", .client,
        "The subject to which a schedule publishes.", [.allowedOverHTTP])
    package static let scheduleSource = Self("Nats-Schedule-Source", .client,
        "The subject that a schedule samples.", [.allowedOverHTTP])
    package static let scheduleTimeToLive = Self("Nats-Schedule-TTL", .client,
        "The TTL of a schedule's messages.", [.allowedOverHTTP])
    package static let scheduleTimeZone = Self("Nats-Schedule-Time-Zone", .client,
        "The time zone of a schedule.", [.allowedOverHTTP])
    package static let scheduleRollup = Self("Nats-Schedule-Rollup", .client,
        "sub: each run deletes the earlier messages of its subject.")
    package static let scheduler = Self("Nats-Scheduler", .client,
        "The subject of the schedule to cancel. In a run, that of its schedule.",
        [.refusedInJob, .refusedInDelay, .refusedAcrossAccounts])
    package static let scheduleNext = Self("Nats-Schedule-Next", .client,
        "purge: cancels the schedule. In a run, the time of the next one, or purge.",
        [.refusedInJob])
    package static let uniqueID = Self("Wiber-Unique-Id", .client,
        "The ID of a job that is added only if no unfinished job of its key has that ID.",
        [.allowedOverHTTP])
    package static let replaceID = Self("Wiber-Replace-Id", .client,
        "The ID of a job that replaces the unfinished job of its key with that ID.",
        [.allowedOverHTTP])
    package static let predecessor = Self("Wiber-Predecessor", .server,
        "The sequence of the running job that a replacing job had to wait for.", [.refusedInJob])
    package static let attemptsMax = Self("Wiber-Max-Attempts", .client,
        "The job's own limit of attempts, in place of that of its queue.", [.allowedOverHTTP])
    package static let jobID = Self("Wiber-Job-Id", .server,
        "The ID of a job in a queue.", [.refusedInJob])
    package static let jobSubject = Self("Wiber-Job-Subject", .server,
        "The subject of a delayed, blocked or dead job, which its queue stores under another one.",
        [.refusedInJob])
    package static let attempt = Self("Wiber-Attempt", .server,
        "The number of a job's attempt, if releases have made it lower than that of its delivery.",
        [.refusedInJob])
    package static let expires = Self("Wiber-Expires", .client,
        "The deadline of a job in a queue: a duration such as 10m, or an RFC 3339 time.",
        [.allowedOverHTTP])
    package static let expiresFrom = Self("Wiber-Expires-From", .server,
        "The time at which a job first became due, if it was delayed or has moved later.",
        [.refusedInJob])
    package static let jobSchedule = Self("Wiber-Schedule", .server,
        "The name of the queue's schedule that has added the job.", [.refusedInJob])
    package static let jobCreated = Self("Wiber-Job-Created", .server,
        "For a pull with wiber_times, the job's first timestamp, in Unix nanoseconds.",
        [.refusedInJob])
    package static let firstDelivery = Self("Wiber-First-Delivery", .server,
        "For a pull with wiber_times, the time of the job's first delivery, in Unix nanoseconds.",
        [.refusedInJob])
    package static let follows = Self("Wiber-Follows", .server,
        "For a pull with wiber_key_batches, the sequence of the key's previous job in that pull.",
        [.refusedInJob])

    private static let scheduleSection = Section(
        "Schedules and jobs",
        "See [delayed messages](../how-to/publish-and-read.md#send-a-message-with-a-delay), [job IDs](job-ids.md) and the"
            + "\n[schedules of job queues](../how-to/run-a-job-queue.md#run-a-job-every-night-or-on-another-schedule).",
        [
            .schedules, .schedule, .scheduleTarget, .scheduleSource, .scheduleTimeToLive,
            .scheduleTimeZone, .scheduleRollup, .scheduler, .scheduleNext, .uniqueID, .replaceID,
            .predecessor, .attemptsMax, .jobID, .jobSubject, .attempt, .jobSchedule, .expires,
            .expiresFrom, .jobCreated, .firstDelivery, .follows,
        ])

    // MARK: Workflows

    package static let workflow = Self("Wiber-Workflow", .client,
        "The name of the job's workflow, which is unique within its key.", [.allowedOverHTTP])
    package static let step = Self("Wiber-Step", .client,
        "The job's step, from 1. The job waits until all lower steps are done.", [.allowedOverHTTP])
    package static let always = Self("Wiber-Always", .client,
        "true: the job also runs if a lower step is stuck or canceled.", [.allowedOverHTTP])
    package static let lowerSteps = Self("Wiber-Lower-Steps", .server,
        "In a job that runs always: done, stuck or canceled.", [.refusedInJob])
    package static let workflowPlace = Self("Wiber-Workflow-Place", .server,
        "The workflow's first sequence, and the number of its jobs so far.", [.refusedInJob])

    private static let workflowSection = Section(
        "Workflows",
        "See [workflows](workflows.md).",
        [.workflow, .step, .always, .lowerSteps, .workflowPlace])

    // MARK: Dead letters

    package static let deadLetter = Self(family: "Wiber-Dead-", .server,
        "A fact about a dead letter.", [.refusedInJob])
    package static let deadReason = Self("Wiber-Dead-Reason", .server,
        "terminated, max_deliver, expired, or for a job also moving.")
    package static let deadDetail = Self("Wiber-Dead-Detail", .server,
        "The text after +TERM, if any, or the error of the last attempt. A job's text is escaped.")
    package static let deadDeliveries = Self("Wiber-Dead-Deliveries", .server,
        "The number of deliveries. A failover can make it too low.")
    package static let deadReceipt = Self("Wiber-Dead-Receipt", .server,
        "The last delivery of a dead job, by which a late answer finds it.")
    package static let deadTopic = Self("Wiber-Dead-Topic", .server,
        "The topic of the original message.")
    package static let deadConsumer = Self("Wiber-Dead-Consumer", .server,
        "The consumer that gave up.")
    package static let deadSequence = Self("Wiber-Dead-Sequence", .server,
        "The sequence of the original message.")
    package static let deadSubject = Self("Wiber-Dead-Subject", .server,
        "The subject of the original message.")
    package static let deadTime = Self("Wiber-Dead-Time", .server,
        "The time at which the original message was stored.")
    package static let deadOriginal = Self(family: "Wiber-Dead-Original-", .server,
        "A header of the original, such as its ID, which a redrive restores.")
    package static let redriveCount = Self("Wiber-Redrive-Count", .server,
        "How often the message was sent back from a dead-letter topic.", [.refusedInJob])
    package static let deadDestination = Self("Wiber-Dead-Destination", .server,
        "The queue to which a dead job is moving, and the log that has decided this.")
    package static let movedJob = Self(family: "Wiber-Moved-", .server,
        "A fact about a job that has come from another queue.", [.refusedInJob])
    package static let movedFrom = Self("Wiber-Moved-From", .server,
        "The queue that has sent the job, and the job's place in its log.")
    package static let movedSource = Self("Wiber-Moved-Source", .server,
        "In a dead-letter queue, the queue in which the job has died.")
    package static let movedEarlier = Self("Wiber-Moved-Earlier", .server,
        "The queues in which the job has died before that, newest first, with spaces.")
    package static let movedDeliveries = Self("Wiber-Moved-Deliveries", .server,
        "The number of deliveries before that death.")
    package static let movedError = Self("Wiber-Moved-Error", .server,
        "The main line of the last error before that death, or else its reason.")

    private static let deadSection = Section(
        "Dead letters",
        "See [dead letters](../how-to/consume-messages.md#handle-dead-letters).",
        [
            .deadLetter, .deadReason, .deadDetail, .deadDeliveries, .deadTopic, .deadConsumer,
            .deadSequence, .deadSubject, .deadTime, .deadOriginal, .deadReceipt, .redriveCount,
            .deadDestination, .movedJob, .movedFrom, .movedSource, .movedEarlier, .movedDeliveries,
            .movedError,
        ])

    // MARK: Direct gets and copies

    package static let topic = Self("Nats-Stream", .server,
        "The topic that stores the message.", [.describesMessage])
    package static let subject = Self("Nats-Subject", .server,
        "The stored subject, or that of a request without responders.", [.describesMessage])
    package static let sequence = Self("Nats-Sequence", .server,
        "The message's sequence.", [.describesMessage])
    package static let time = Self("Nats-Time-Stamp", .server,
        "The time at which the message was stored.", [.describesMessage])
    package static let previousSequence = Self("Nats-Last-Sequence", .server,
        "The previous sequence of the subject, or of a batch of direct gets, or 0.",
        [.describesMessage])
    package static let pendingCount = Self("Nats-Num-Pending", .server,
        "The number of further messages for a batch of direct gets.", [.describesMessage])
    package static let upToSequence = Self("Nats-UpTo-Sequence", .server,
        "The last sequence that a direct get of several subjects has considered.")
    package static let payloadSize = Self("Nats-Msg-Size", .server,
        "The size of the payload, if only the headers are sent.")
    package static let source = Self("Nats-Stream-Source", .server,
        "The origin of a source's message. Every topic refuses it from a client.",
        [.removedInDeadLetter])
    package static let topicIdentity = Self("Nats-Stream-Identity", .server,
        "A text that changes when a stream is created again.")

    private static let copySection = Section(
        "Direct gets and copies",
        "See [mirrors, sources and republishing](../concepts/copies.md).",
        [
            .topic, .subject, .sequence, .time, .previousSequence, .pendingCount, .upToSequence,
            .payloadSize, .source, .topicIdentity,
        ])

    // MARK: Consumers and requests

    package static let lastDelivery = Self("Nats-Last-Consumer", .server,
        "In a heartbeat, the number of the consumer's last delivery.")
    package static let lastDeliveredSequence = Self("Nats-Last-Stream", .server,
        "In a heartbeat, the sequence of the consumer's last delivery.")
    package static let stalled = Self("Nats-Consumer-Stalled", .server,
        "In a heartbeat, the subject of an unanswered flow control request.")
    package static let pendingMessages = Self("Nats-Pending-Messages", .server,
        "The messages that an ended pull request did not get.")
    package static let pendingBytes = Self("Nats-Pending-Bytes", .server,
        "The bytes that an ended pull request did not get.")
    package static let pin = Self("Nats-Pin-Id", .server,
        "The ID that the pinned client sends with its pull requests.")
    package static let requiredLevel = Self("Nats-Required-Api-Level", .client,
        "The level of the JetStream API that a request needs.")
    package static let requestInfo = Self("Nats-Request-Info", .server,
        "The sender of a request from another account. A client's own is removed.")
    package static let serverKey = Self("Nats-Server-Xkey", .server,
        "The public key for the reply to an encrypted auth callout.")

    private static let requestSection = Section(
        "Consumers and requests",
        "See [JetStream's features](../compatibility.md) and"
            + " [accounts](../concepts/accounts.md).",
        [
            .lastDelivery, .lastDeliveredSequence, .stalled, .pendingMessages, .pendingBytes, .pin,
            .requiredLevel, .requestInfo, .serverKey,
        ])

    // MARK: Traces

    package static let traceDestination = Self("Nats-Trace-Dest", .client,
        "The subject that gets the events of the trace.")
    package static let traceOnly = Self("Nats-Trace-Only", .client,
        "true: traces the route, and does not deliver the message.")
    package static let traceHop = Self("Nats-Trace-Hop", .server,
        "In an event, the position of a server on the route.")

    private static let traceSection = Section(
        "Traces",
        "See [how to trace a message](../how-to/use-a-nats-client.md#trace-a-message).",
        [.traceDestination, .traceOnly, .traceHop])

    // MARK: MQTT

    package static let mqttQoS = Self("Nmqtt-Pub", .server, "The QoS, as on nats-server.")
    package static let mqttFlags = Self("Nmqtt-RFlags", .server,
        "The flags of a retained message that came from nats-server.")
    package static let mqttID = Self("Mqtt-Id", .server,
        "A number that all stored copies of a publish share, by which an erasure finds them.")
    package static let mqttRetain = Self("Mqtt-Retain", .server,
        "The sequence of the retained copy, if the retain flag is set.")
    package static let mqttStored = Self("Mqtt-Stored", .server,
        "A checksum that is valid only where a stored copy reaches the subscribers.")
    package static let mqttOrigin = Self("Mqtt-Origin", .server,
        "The publisher's session, if it has a subscription with No Local.")
    package static let mqttExpires = Self("Mqtt-Expires", .server,
        "The end of the message's lifetime, in Unix milliseconds.")
    package static let mqttPayloadFormat = Self("Mqtt-Payload-Format", .client,
        "1 if the payload is UTF-8 text, or 0.")
    package static let mqttResponseTopic = Self("Mqtt-Response-Topic", .client,
        "The response topic, with percent escapes.")
    package static let mqttCorrelationData = Self("Mqtt-Correlation-Data", .client,
        "The correlation data, with percent escapes.")
    package static let mqttUserProperty = Self("Mqtt-User-Property", .client,
        "A user property that cannot be a header, or whose name is reserved.")

    private static let mqttSection = Section(
        "MQTT",
        "These headers carry the parts of an [MQTT message](../concepts/mqtt.md).",
        [
            .mqttQoS, .mqttFlags, .mqttID, .mqttRetain, .mqttStored, .mqttOrigin, .mqttExpires,
            .mqttPayloadFormat, .mqttResponseTopic, .mqttCorrelationData, .mqttUserProperty,
        ])

    // MARK: SQS

    package static let sqsAttribute = Self(family: "Wiber-Attribute-", .client,
        "A message attribute: its type and its value.")
    package static let sqsGroup = Self("Wiber-Group", .client,
        "A message group that is too long for a key.")
    package static let sqsDedupID = Self("Wiber-Dedup-Id", .client,
        "The MessageDeduplicationId in a FIFO queue. Only Nats-Msg-Id finds duplicates.")
    package static let sqsSender = Self("Wiber-Sender", .client,
        "The sender's name. Any publisher can write it, so it proves nothing.")
    package static let sqsTrace = Self("Wiber-AWS-Trace", .client,
        "The system attribute AWSTraceHeader.")
    package static let sqsEncoding = Self("Wiber-Encoding", .server,
        "An attribute of a received message: base64, if the payload is not valid text.")

    private static let sqsSection = Section(
        "SQS",
        "These headers carry the parts of an [SQS message](sqs.md).",
        [.sqsAttribute, .sqsGroup, .sqsDedupID, .sqsSender, .sqsTrace, .sqsEncoding])

    // MARK: HTTP

    package static let httpOwn = Self(family: "Wiber-Header-", .client,
        "One of the message's own headers, in a publish or a pull.")
    package static let httpReceipt = Self("Wiber-Receipt", .server,
        "The receipt with which a worker answers a pulled message.")
    package static let httpSubject = Self("Wiber-Subject", .server,
        "The subject of a pulled message, with percent escapes.")
    package static let httpSequence = Self("Wiber-Sequence", .server, "Its sequence in its topic.")
    package static let httpTime = Self("Wiber-Time", .server, "The time at which it was stored.")
    package static let httpDeliveries = Self("Wiber-Deliveries", .server,
        "1 for its first delivery, 2 for the second, and so on.")
    package static let httpQueue = Self("Wiber-Queue", .server,
        "The queue of a job that `wiber work` posts.")
    package static let httpJobKey = Self("Wiber-Job-Key", .server,
        "The key of that job, with percent escapes.")
    package static let noMasking = Self("Nats-No-Masking", .client,
        "true: a leaf node does not mask its WebSocket frames.")

    private static let httpSection = Section(
        "HTTP",
        "These are fields of HTTP, mostly on the [application port](app-port.md). No"
            + " message stores them.",
        [
            .httpOwn, .httpReceipt, .httpSubject, .httpSequence, .httpTime, .httpDeliveries,
            .httpQueue, .httpJobKey, .noMasking,
        ])

    // MARK: Reserved names

    package static let natsNames = Self(family: "Nats-", .server,
        "The headers of NATS.", [.reservedOverHTTP, .reservedOverMQTT])
    package static let wiberNames = Self(family: "Wiber-", .server,
        "The headers of Wiber.", [.reservedOverHTTP, .reservedOverMQTT])
    package static let keyValueNames = Self(family: "KV-", .server, "The headers of buckets.")
    package static let mqttNames = Self(family: "Mqtt-", .server,
        "The headers in which Wiber carries MQTT messages.", [.reservedOverMQTT])
    package static let natsMQTTNames = Self(family: "Nmqtt-", .server,
        "The headers in which nats-server carries MQTT messages.", [.reservedOverMQTT])

    private static let reservedSection = Section(
        "Reserved names",
        "The server gives these names their meaning. Choose other names for your own headers.",
        [.natsNames, .wiberNames, .keyValueNames, .mqttNames, .natsMQTTNames])
}
