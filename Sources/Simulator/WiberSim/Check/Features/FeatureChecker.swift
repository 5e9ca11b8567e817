import WiberBase

/// Passes the committed messages of the scenario `features` to the checker of their feature.
///
/// Each message has the header `Test: <feature> <id> <number>`. The ID is the position of its request
/// in that checker, and the number is its position in a batch.
final class FeatureChecker {
    /// The features that the header `Test` can name.
    enum Feature: String { case timer, atomic, counter, ingest }

    /// A committed message.
    struct Stored {
        let topic: String
        let subject: String
        let sequence: UInt64
        let headers: [UInt8]
        let payload: [UInt8]
        var id = 0
        var number = 0

        func header(_ name: StaticString) -> String? {
            headers.withUnsafeBytes { NATSHeaders.text(of: name, in: $0) }
        }
    }

    /// The topic with delays, schedules, atomic batches and fast ingest.
    static let jobs = "jobs"
    /// Its delay queue, which the first delayed message creates.
    static let queue = "DELAYED_jobs"
    /// The topic with counters.
    static let counts = "counts"
    static let names = [jobs, queue, counts]

    let timers = TimerChecker()
    let batches = AtomicBatchChecker()
    let counters = CounterChecker()
    let ingests = FastIngestChecker()

    static func topics(_ settings: Settings, replicas: Int) -> [TopicConfiguration] {
        var jobs = TopicConfiguration(name: jobs, replicas: replicas)
        (jobs.allowsRollup, jobs.allowsTimeToLive) = (true, true)
        (jobs.stream.allowsSchedules, jobs.stream.allowsFastIngest) = (true, true)
        jobs.stream.allowsAtomicBatches = true
        var counts = TopicConfiguration(name: counts, replicas: replicas)
        (counts.stream.isCounter, counts.stream.allowsAtomicBatches) = (true, true)
        counts.retention.maxPerSubject = settings.keysMax
        return [jobs, counts]
    }

    /// Checks an entry of one of ``names``, when the first node applies it.
    func committed(_ chunk: Chunk, in topic: String, _ world: World) {
        let record = world.history.topic(topic)
        record.released = []  // A removal needs no request here.
        let problem = world.history.counted(topic, chunk, limit: nil)
        world.checker.require(problem == nil, "statistics", problem ?? "")
        var atomic: [Stored] = []
        chunk.forEachMessage { message in
            var stored = Stored(
                topic: topic,
                subject: message.body.subject.map { String(decoding: $0, as: UTF8.self) } ?? topic,
                sequence: message.sequence.rawValue,
                headers: message.body.headers.map { Array($0) } ?? [],
                payload: Array(message.body.payload)
            )
            record.texts[stored.sequence] = stored.payload
            let words = (stored.header("Test") ?? "").split(separator: " ").map(String.init)
            guard words.count == 3, let feature = Feature(rawValue: words[0]),
                let id = Int(words[1]), let number = Int(words[2])
            else {
                let text = "nobody has published message \(stored.sequence) of \(topic)"
                world.checker.require(false, "log and clients", text)
                return false
            }
            (stored.id, stored.number) = (id, number)
            if topic == Self.counts { counters.committed(stored, world) }
            switch feature {
            case .timer: timers.committed(stored, world)
            case .atomic: atomic.append(stored)
            case .ingest: ingests.committed(stored, world)
            case .counter: counters.committed(single: stored, world)
            }
            return true
        }
        batches.committed(atomic, world)
    }
}

/// The value of a field in flat JSON whose strings have no punctuation, or `nil` if it is missing.
func jsonField(_ name: String, in json: [UInt8]) -> String? {
    let key = Array("\"\(name)\":".utf8)
    let field = json.split { ",{}".utf8.contains($0) }.first { $0.starts(with: key) }
    return field.map {
        String(decoding: $0.dropFirst(key.count).filter { $0 != UInt8(ascii: "\"") }, as: UTF8.self)
    }
}

extension NATSSession.Message {
    /// Whether this reply has an error, or says that nobody has received the request.
    var isRefusal: Bool { status != nil || jsonField("err_code", in: payload) != nil }

    func number(_ name: String) -> Int? { jsonField(name, in: payload).flatMap { Int($0) } }
}
