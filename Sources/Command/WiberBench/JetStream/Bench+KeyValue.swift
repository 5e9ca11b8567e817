import Synchronization
import WiberBase
import WiberJetStream
import WiberNATSProtocol
import WiberNodeClient

/// The requests of a key-value benchmark.
package struct KeyValueLoad: Sendable {
    /// The bucket's name.
    package var bucket: String
    /// The number of keys, which are the numbers from 0 on.
    package var keys: Int
    /// The maximum number of unanswered requests of each client.
    package var window: Int

    /// Creates a workload.
    package init(bucket: String, keys: Int, window: Int) {
        self.bucket = bucket
        self.keys = keys
        self.window = window
    }
}

extension Bench {
    /// Creates a bucket unless it exists, and writes its keys in turn.
    ///
    /// - Throws: ``ClientError``, also at the first value that is not stored.
    package static func putKeys(
        _ load: BenchLoad,
        _ bucket: KeyValueLoad,
        replicas: Int,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let api = try BenchAPI(load.servers, name: "bench kv")
        let stream = TopicKind.keyValue.topic(bucket.bucket)
        let info = try api.ask(Endpoint.streamInfo.subject(stream), "")
        if String(decoding: info, as: UTF8.self).contains(#""err_code":10059"#) {
            let keys = TopicKind.subject(ofKey: ">", in: stream)
            let json = """
                {"name":"\(stream)","subjects":["\(keys)"],"max_msgs_per_subject":1,\
                "discard":"new","allow_rollup_hdrs":true,"deny_delete":true,"allow_direct":true,\
                "num_replicas":\(replicas)}
                """
            try api.call(Endpoint.streamCreate.path(stream), json)
        }
        return try measure(.put, load, bucket, progress)
    }

    /// Reads random keys of a bucket by direct get.
    ///
    /// - Throws: ``ClientError``, also at the first key that does not exist.
    package static func getKeys(
        _ load: BenchLoad,
        _ bucket: KeyValueLoad,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        try measure(.get, load, bucket, progress)
    }

    private static func measure(
        _ operation: KeyValueBenchmark.Operation,
        _ load: BenchLoad,
        _ bucket: KeyValueLoad,
        _ progress: BenchProgress
    ) throws -> [BenchResult] {
        let tally = Tally()
        let start = ContinuousClock.now
        let found = try WorkerPool.run(
            load.clients,
            watch: { progress(tally.count) },
            work: { worker in
                var run = KeyValueBenchmark(operation, load, bucket, worker: worker)
                try run.run(tally)
                return (latencies: run.latencies, size: run.valueSize)
            }
        )
        let seconds = (.now - start) / .seconds(1)
        var latencies = LatencyHistogram()
        for one in found { latencies.add(one.latencies) }
        return [
            BenchResult(
                role: operation == .put ? "writers" : "readers",
                clients: load.clients,
                messages: load.messages,
                size: found.first?.size ?? 0,
                seconds: seconds,
                latencies: latencies
            )
        ]
    }
}

/// One client's requests to a bucket.
private struct KeyValueBenchmark {
    enum Operation { case put, get }

    private let operation: Operation
    private let load: BenchLoad
    private let bucket: KeyValueLoad
    private let worker: Int
    private let inbox: String
    /// The bytes of a request before its key, before its number, and after its number.
    private let parts: [[UInt8]]
    private var random: UInt64
    private var sent = 0
    private var answered = 0
    /// The send time of the request in each place of the window, which is its number's remainder.
    private var sentAt: [ContinuousClock.Instant]
    private var freePlaces: [Int]
    private(set) var latencies = LatencyHistogram()
    /// The size of the values that were written, or of the last one that was read, in bytes.
    private(set) var valueSize: Int

    init(_ operation: Operation, _ load: BenchLoad, _ bucket: KeyValueLoad, worker: Int) {
        self.operation = operation
        inbox = Inbox.new(for: load.servers)
        self.load = load
        self.bucket = bucket
        self.worker = worker
        let topic = TopicKind.keyValue.topic(bucket.bucket)
        let api = operation == .get ? Endpoint.directGet.subject(topic) + "." : ""
        let size = operation == .put ? load.size : 0
        let end = " \(size)\r\n\(String(repeating: "x", count: size))\r\n"
        let keyStart = TopicKind.subject(ofKey: "", in: topic)
        parts = ["PUB \(api)\(keyStart)", " \(inbox).", end].map { Array($0.utf8) }
        random = UInt64(worker)
        sentAt = Array(repeating: .now, count: bucket.window)
        freePlaces = Array(0..<bucket.window)
        valueSize = size
    }

    mutating func run(_ tally: Tally) throws {
        let session = try NATSSession(load.servers, name: "bench kv")
        try session.send(Array("SUB \(inbox).* 1\r\n".utf8))
        try session.flush()
        let count = load.share(worker)
        while answered < count {
            try sendMore(upTo: count, on: session)
            let before = answered
            var failure: ClientError?
            // Block only if no more requests can be sent.
            let isFull = sent == count || freePlaces.isEmpty
            let hasInput = try session.poll(milliseconds: isFull ? 15_000 : 0) { answer in
                failure = failure ?? take(answer)
            }
            if let failure { throw failure }
            guard hasInput || !isFull else {
                throw ClientError.timeout(address: "\(session.connection.address)", seconds: 15)
            }
            tally.add(answered - before)
        }
    }

    /// Sends what the window allows, at most 64 KiB at a time.
    private mutating func sendMore(upTo count: Int, on session: NATSSession) throws {
        var out: [UInt8] = []
        let now = ContinuousClock.now
        while sent < count, out.count < 64 << 10, let place = freePlaces.popLast() {
            random = random &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            let key = operation == .put ? sent * load.clients + worker : Int(random >> 33)
            out += parts[0]
            out.appendDecimal(UInt64(key % bucket.keys))
            out += parts[1]
            out.appendDecimal(UInt64(sent * bucket.window + place))
            out += parts[2]
            sentAt[place] = now
            sent += 1
        }
        if !out.isEmpty { try session.send(out) }
    }

    /// Counts a reply, or returns an error if it reports a failure.
    private mutating func take(_ answer: NATSDelivery) -> ClientError? {
        if let status = answer.status {
            return .failed(
                .badState,
                "The bucket \(bucket.bucket) answered with the status \(status). Fill it first with"
                    + " `wiber bench kv put`, with the same --keys and at least as many --messages."
            )
        }
        if operation == .get {
            valueSize = answer.payload.count
        } else if !answer.payload.starts(with: #"{"stream""#.utf8) {
            return .failed(.badState, String(decoding: answer.payload, as: UTF8.self))
        }
        let digits = answer.subject.dropFirst(inbox.utf8.count + 1)
        guard let number = Int(String(decoding: digits, as: UTF8.self)), number >= 0 else {
            return .unexpected(String(decoding: answer.subject, as: UTF8.self))
        }
        let span = ContinuousClock.now - sentAt[number % bucket.window]
        latencies.record(nanoseconds: UInt64(max(0, span / .nanoseconds(1))))
        freePlaces.append(number % bucket.window)
        answered += 1
        return nil
    }
}
