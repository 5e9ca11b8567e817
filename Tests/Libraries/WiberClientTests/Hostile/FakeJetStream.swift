import Testing
import WiberClient

/// Valid JetStream replies, and a session that reads every part of them.
enum FakeJetStream {
    static let time = "2026-01-31T12:00:00.25Z"
    static let topic = """
        {"created":"\(time)","cluster":{"leader":"a"},"config":{"name":"jobs","max_age":9,
        "duplicate_window":9,"max_msgs":9,"num_replicas":1},"state":{"messages":2,"bytes":9,
        "first_seq":1,"last_seq":2,"consumer_count":1,"subjects":{"jobs":2}},"total":1}
        """
    static let consumer = """
        {"config":{"name":"worker","ack_policy":"explicit","ack_wait":9,"backoff":[9],"max_batch":9,
        "max_bytes":999,"max_expires":900000000,"deliver_policy":"by_start_time",
        "opt_start_time":"\(time)","metadata":{"wiber.dlq":"dead","wiber.key":"subject:2",
        "wiber.order":"event-time","wiber.order.window":"9s"}},"num_pending":2,"num_waiting":0,
        "num_ack_pending":0,"delivered":{"stream_seq":0},"ack_floor":{"stream_seq":0}}
        """
    private static let responses = [
        "STREAM.INFO": topic, "STREAM.UPDATE": topic, "STREAM.PURGE": #"{"purged":2}"#,
        "STREAM.LIST": #"{"total":1,"streams":[\#(topic)]}"#,
        "STREAM.MSG.GET":
            #"{"message":{"subject":"jobs","seq":1,"time":"\#(time)","data":"YQ=="}}"#,
        "STREAM.REDRIVE": #"{"redriven":2,"next_seq":3,"before_seq":3}"#,
        "STREAM.DELETE": #"{"error":{"code":404,"err_code":10059,"description":"not found"}}"#,
        "CONSUMER.INFO": consumer, "CONSUMER.CREATE": consumer,
    ]

    /// Answers a request, after `edit` has changed the payload, the headers and the ack subject.
    static func answer(
        _ request: FakeServer.Operation,
        _ peer: FakeServer.Peer,
        edit: (String) -> String = { $0 }
    ) {
        guard request.verb.hasSuffix("PUB"), request.replyTo != nil else { return }
        guard request.isPull else {
            let response = responses.first { request.subject.hasPrefix("$JS.API.\($0.key)") }
            let receipt = #"{"stream":"jobs","seq":3,"hlc":"9","lamport":"9"}"#
            return peer.reply(to: request, edit(response?.value ?? receipt))
        }
        let headers = "\r\nWiber-Event-Time: \(time)\r\nWiber-After: 9\r\nWiber-Dead-Sequence: 9"
        for number in 1...2 {
            let ack = edit("$JS.ACK.jobs.worker.1.\(number).\(number).9.\(2 - number)")
            peer.send(peer.frame(to: request, status: edit(headers), subject: "jobs", replyTo: ack))
        }
        peer.reply(
            to: request,
            status: "408 Request Timeout" + edit("\r\nNats-Pending-Messages: 7")
        )
    }

    /// Runs all operations at once, and returns the errors, of which each must be a `WiberError`.
    static func session(_ client: WiberClient, timeout: Duration) async throws -> [WiberError] {
        let jetStream = JetStream(client, timeout: timeout)
        let topic = try jetStream.topic("jobs")
        let operations: [@Sendable () async throws -> Any] = [
            { try await client.subscribe("news").drain() },
            { try await client.request("ask").headers },
            { try await jetStream.publish("jobs") },
            { try await jetStream.withPublisher { try await $0.publish("jobs") } },
            { try await jetStream.topics().map(describe) },
            { try describe(await topic.update { $0.maxAge = $0.maxAge.map { $0 / 2 } }) },
            { (try await topic.subjects(), try await topic.purge()) },
            { try await topic.message(at: 1).map(describe) as Any },
            { try await topic.ordered(from: .new, follows: false).initialCount },
            { try await topic.ordered(follows: false).all().map(describe) },
            { try describe(await topic.consumer("worker").info()) },
            { try await topic.consumer("worker").redrive(limit: 9) },
            {
                let messages = try await topic.consumer("worker").fetch(2, within: timeout)
                try await messages.first?.ack(confirmed: true)
                return messages.map(describe)
            },
            { try await topic.delete() },
        ]
        return try await withThrowingTaskGroup(of: WiberError?.self) { group in
            for operation in operations {
                group.addTask {
                    do {
                        _ = try await operation()
                        return nil
                    } catch let error as WiberError {
                        return error
                    }
                }
            }
            return try await group.all().compactMap(\.self)
        }
    }

    private static func describe(_ info: Topic.Info) throws -> [Any?] {
        let settings = info.configuration
        return [
            info.created.description, info.created.date, info.messages, info.consumers,
            settings.maxAge, settings.maxMessages, settings.replicas, try info.json(),
        ]
    }

    private static func describe(_ info: Consumer.Info) throws -> [Any?] {
        let settings = info.configuration
        return [
            info.pending, info.ackPending, info.waiting, info.ackFloor, settings.start,
            settings.backoff, settings.keyOrder, settings.eventTimeWindow, try info.json(),
        ]
    }

    private static func describe(_ message: TopicMessage) -> [Any?] {
        [message.time.description, message.eventTime?.description, message.deadLetter, message.id]
    }
}
