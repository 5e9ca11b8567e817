import Synchronization
import WiberBase
import WiberNATSProtocol
import WiberNodeClient

extension Bench {
    /// Publishes to a topic or a JetStream stream, and waits for each acknowledgement.
    ///
    /// Each client has at most `window` unacknowledged messages. If `subjects` is above 1, each
    /// message's subject gets a random last token from 1 to `subjects`. With `hasIDs`, each message
    /// has a unique `Nats-Msg-Id`.
    ///
    /// - Throws: ``ClientError``, also at the first message that is not stored.
    package static func store(
        _ load: BenchLoad,
        window: Int,
        subjects: Int = 1,
        hasIDs: Bool = false,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let tally = Tally()
        let start = ContinuousClock.now
        let found = try WorkerPool.run(
            load.clients,
            watch: { progress(tally.count) },
            work: { worker in
                var run = StoreBenchmark(
                    load,
                    messages: load.share(worker),
                    window: window,
                    subjects: subjects,
                    hasIDs: hasIDs
                )
                try run.run(tally)
                return (latencies: run.latencies, duplicates: run.duplicates)
            }
        )
        let seconds = (.now - start) / .seconds(1)
        var latencies = LatencyHistogram()
        for one in found { latencies.add(one.latencies) }
        return [
            BenchResult(
                role: "publishers",
                clients: load.clients,
                messages: load.messages,
                size: load.size,
                seconds: seconds,
                latencies: latencies,
                duplicates: found.reduce(0) { $0 + $1.duplicates }
            )
        ]
    }
}

/// One client's publishes to a topic.
struct StoreBenchmark {
    private let load: BenchLoad
    private let messages: Int
    private let window: Int
    private let subjects: Int
    private let hasIDs: Bool
    private let inbox: String
    private let payload: [UInt8]
    private var sent = 0
    private var answered = 0
    /// The send times of the last ``window`` messages, indexed by message number modulo ``window``.
    private var sentAt: [ContinuousClock.Instant]
    private(set) var latencies = LatencyHistogram()
    private(set) var duplicates = 0

    init(_ load: BenchLoad, messages: Int, window: Int, subjects: Int, hasIDs: Bool) {
        self.load = load
        inbox = Inbox.new(for: load.servers)
        self.messages = messages
        self.window = window
        self.subjects = subjects
        self.hasIDs = hasIDs
        payload = [UInt8](repeating: 120, count: load.size) + [13, 10]
        sentAt = Array(repeating: .now, count: window)
    }

    mutating func run(_ tally: Tally) throws {
        let session = try NATSSession(load.servers, name: "bench topic")
        try session.send(Array("SUB \(inbox).* 1\r\n".utf8))
        try session.flush()
        var lastReplyAt = ContinuousClock.now
        while answered < messages {
            try sendMore(on: session)
            let before = answered
            var failure: ClientError?
            // Block only if no more messages can be sent.
            let isFull = sent == messages || sent - answered >= window
            let hasInput = try session.poll(milliseconds: isFull ? 1_000 : 0) { answer in
                failure = failure ?? take(answer)
            }
            if let failure { throw failure }
            tally.add(answered - before)
            if hasInput {
                lastReplyAt = .now
            } else if ContinuousClock.now - lastReplyAt > .seconds(15) {
                throw ClientError.timeout(address: "\(session.connection.address)", seconds: 15)
            }
        }
    }

    /// Sends what the window allows, at most 64 KiB at a time.
    private mutating func sendMore(on session: NATSSession) throws {
        var out: [UInt8] = []
        let now = ContinuousClock.now
        while sent < messages, sent - answered < window, out.count < 64 << 10 {
            let token = subjects > 1 ? ".\(Int.random(in: 1...subjects))" : ""
            let subjects = "\(load.subject)\(token) \(inbox).\(sent)"
            if hasIDs {
                let headers = Array("NATS/1.0\r\n\(Header.id): \(inbox).\(sent)\r\n\r\n".utf8)
                out += "HPUB \(subjects) \(headers.count) \(headers.count + load.size)\r\n".utf8
                out += headers
            } else {
                out += "PUB \(subjects) \(load.size)\r\n".utf8
            }
            out += payload
            sentAt[sent % window] = now
            sent += 1
        }
        if !out.isEmpty { try session.send(out) }
    }

    /// Counts an acknowledgement, or returns an error for any other reply.
    private mutating func take(_ answer: NATSDelivery) -> ClientError? {
        if answer.status == 503 {
            return .failed(
                .badState,
                "No topic captures \(load.subject) (503). List topics with `wiber topic ls`,"
                    + " or create one with `wiber topic add`."
            )
        }
        guard Self.has("\"seq\":", in: answer.payload), !Self.has("\"error\":", in: answer.payload)
        else { return .failed(.badState, String(decoding: answer.payload, as: UTF8.self)) }
        if Self.has("\"duplicate\":true", in: answer.payload) { duplicates += 1 }
        let digits = answer.subject.dropFirst(inbox.utf8.count + 1)
        guard let number = Int(String(decoding: digits, as: UTF8.self)), number >= 0, number < sent
        else { return .unexpected(String(decoding: answer.subject, as: UTF8.self)) }
        answered += 1
        let span = ContinuousClock.now - sentAt[number % window]
        latencies.record(nanoseconds: UInt64(max(0, span / .nanoseconds(1))))
        return nil
    }

    private static func has(_ text: StaticString, in bytes: UnsafeRawBufferPointer) -> Bool {
        let sought = UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
        guard bytes.count >= sought.count else { return false }
        return (0...bytes.count - sought.count).contains { start in
            sought.indices.allSatisfy { bytes[start + $0] == sought[$0] }
        }
    }
}
