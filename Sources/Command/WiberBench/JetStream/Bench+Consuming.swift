import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberNATSProtocol
package import WiberNodeClient

extension Bench {
    /// Reads the first `messages` of a stream through an ordered push consumer.
    ///
    /// - Throws: ``ClientError``, also if a delivery is missing.
    package static func consumeOrdered(
        _ servers: Servers,
        stream: String,
        messages: Int,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let run = try ConsumeBenchmark(servers, stream: stream, messages: messages)
        return try cleaningUp {
            try run.ordered(progress)
        } with: {
            try run.deleteConsumer()
        }
    }

    /// Reads the first `messages` of a stream through a durable pull consumer.
    ///
    /// It acknowledges each message, and requests a batch when the previous one is complete. The
    /// time includes the confirmation of the last acknowledgement.
    ///
    /// - Throws: ``ClientError``
    package static func consumeByPulling(
        _ servers: Servers,
        stream: String,
        messages: Int,
        batch: Int,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let run = try ConsumeBenchmark(servers, stream: stream, messages: messages)
        return try cleaningUp {
            try run.pull(batch: batch, progress)
        } with: {
            try run.deleteConsumer()
        }
    }
}

/// One consumer's pass over a stream.
///
/// The work for each message is a few comparisons, and a copy of its ack subject.
private final class ConsumeBenchmark {
    private static let patience = 15
    private static let publishVerb = Array("PUB ".utf8)
    private static let emptyPayload = Array(" 0\r\n\r\n".utf8)

    private let api: BenchAPI
    private let stream: String
    private let messages: Int
    private let name = BenchAPI.newName()
    /// The subject of deliveries, whose subscription has the ID 2.
    private let inbox: String
    private var acknowledges = false
    private var received = 0
    private var bytes = 0
    private var lastAckSubject = ""
    /// The acknowledgements and flow control replies that are not sent yet.
    private var output: [UInt8] = []

    init(_ servers: Servers, stream: String, messages: Int) throws {
        inbox = Inbox.new(for: servers)
        api = try BenchAPI(servers, name: "bench consumer")
        self.stream = stream
        self.messages = messages
        let stored = try api.call(Endpoint.streamInfo.path(stream)).state?.messages ?? 0
        guard stored >= messages else {
            throw ClientError.failed(
                .badState,
                "Stream \(stream) has only \(stored) of \(messages) messages. Fill it with"
                    + " `wiber bench topic`, or lower --messages."
            )
        }
        try api.session.send(Array("SUB \(inbox) 2\r\n".utf8))
        try api.session.flush()
    }

    /// Uses the settings of the official clients' ordered consumers.
    func ordered(_ progress: BenchProgress) throws -> BenchResult {
        let settings =
            #""deliver_subject":"\#(inbox)","ack_policy":"none","max_deliver":1,"#
            + #""flow_control":true,"idle_heartbeat":5000000000,"mem_storage":true,"#
            + #""num_replicas":1,"inactive_threshold":30000000000"#
        let start = ContinuousClock.now
        try api.createConsumer(name, of: stream, settings, other: take)
        try receive(through: messages, progress)
        let result = result(since: start)
        // The consumer sequence is the seventh of 9 tokens, or the ninth in the longer form.
        let tokens = lastAckSubject.split(separator: ".")
        guard tokens.count >= 9, Int(tokens[tokens.count == 9 ? 6 : 8]) == messages else {
            throw ClientError.failed(
                .badState,
                "The server skipped deliveries. Run the benchmark again."
            )
        }
        return result
    }

    func pull(batch: Int, _ progress: BenchProgress) throws -> BenchResult {
        acknowledges = true
        // Acknowledgements that are still being replicated must not hold back the next batch.
        let settings =
            #""durable_name":"\#(name)","ack_policy":"explicit","max_ack_pending":\#(20 * batch)"#
        try api.createConsumer(name, of: stream, settings)
        let start = ContinuousClock.now
        while received < messages {
            let count = min(batch, messages - received)
            let json = #"{"batch":\#(count),"expires":\#(2 * Self.patience)000000000}"#
            let subject = Endpoint.pull.subject(stream, name)
            output += "PUB \(subject) \(inbox) \(json.utf8.count)\r\n\(json)\r\n".utf8
            try receive(through: received + count, progress)
        }
        try sendOutput()
        _ = try api.ask(lastAckSubject, "+ACK")
        return result(since: start)
    }

    func deleteConsumer() throws { try api.call(Endpoint.consumerDelete.path(stream, name)) }

    private func receive(through count: Int, _ progress: BenchProgress) throws {
        var lastProgress = ContinuousClock.now
        while received < count {
            try sendOutput()
            let before = received
            _ = try api.session.poll(milliseconds: 1_000, each: take)
            if received > before {
                lastProgress = .now
                progress(received)
            } else if ContinuousClock.now - lastProgress > .seconds(Self.patience) {
                throw ClientError.failed(
                    .badState,
                    "Received only \(received) of \(messages) messages."
                )
            }
        }
    }

    private func take(_ message: NATSDelivery) throws {
        if let status = message.status {
            guard status == 100 else {
                let line = message.headers.map { Array($0.prefix { $0 != UInt8(ascii: "\r") }) }
                throw ClientError.unexpected(String(decoding: line ?? [], as: UTF8.self))
            }
            // A flow control request has a reply subject, and a heartbeat has none.
            if let reply = message.reply { publishEmpty(to: reply) }
            return
        }
        guard received < messages, let reply = message.reply else { return }
        received += 1
        bytes += message.payload.count
        if received == messages {
            lastAckSubject = String(decoding: reply, as: UTF8.self)
        } else if acknowledges {
            publishEmpty(to: reply)
        }
    }

    private func publishEmpty(to subject: UnsafeRawBufferPointer) {
        output.append(contentsOf: Self.publishVerb)
        output.append(contentsOf: subject)
        output.append(contentsOf: Self.emptyPayload)
    }

    private func sendOutput() throws {
        guard !output.isEmpty else { return }
        try api.session.send(output)
        output.removeAll(keepingCapacity: true)
    }

    private func result(since start: ContinuousClock.Instant) -> BenchResult {
        BenchResult(
            role: "consumers",
            clients: 1,
            messages: messages,
            size: bytes / messages,
            seconds: (.now - start) / .seconds(1)
        )
    }
}
