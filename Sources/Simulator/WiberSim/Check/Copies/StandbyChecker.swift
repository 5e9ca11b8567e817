import WiberBase

/// Checks that a standby lacks nothing older than the lag that it reports
/// (docs/design/standby.md#a-standby).
///
/// The primary has a job queue with delays, whose worker publishes a result before it acknowledges.
/// The standby must have each job either in the queue, among the delayed messages, or as a result.
final class StandbyChecker {
    static let account = AccountName("vault") ?? .global
    static let check = "standby"

    /// The true time at which the primary has acknowledged each job.
    private var acknowledged: [Int: UInt64] = [:]
    /// The true time before which the standby has claimed to be complete.
    private var claim: UInt64 = 0
    /// The job in each committed message of the standby that is not deleted, by topic.
    private var held: [String: [Sequence: Int]] = [:]
    /// Whether the standby is being promoted, so that its own worker may finish jobs.
    private var isPromoting = false
    private var isAbandoned = false

    /// The jobs that the standby has promised to have, in order.
    var promised: [Int] { acknowledged.filter { $0.value < claim }.keys.sorted() }
    /// The jobs whose result the standby has.
    var finished: Set<Int> { Set((held["results"] ?? [:]).values) }

    static func owns(_ topic: String) -> Bool { topic.hasPrefix("\(account)/") }

    static func job(in payload: some Collection<UInt8>) -> Int? {
        Int(String(decoding: payload, as: UTF8.self).prefix { $0 != " " })
    }

    func didAcknowledge(_ job: Int, at time: UInt64) {
        acknowledged[job] = acknowledged[job] ?? time
    }

    /// Notes a lag that the standby has reported to a request from the true time `asked`.
    func didReport(lag: UInt64, asked: UInt64, _ world: World) {
        guard !isPromoting, !isAbandoned else { return }
        claim = max(claim, asked - min(asked, lag))
        verify(world)
    }

    /// A standby without topics cannot tell the new primary from the old one, and follows it.
    func didReplacePrimary() {
        if held.keys.allSatisfy({ $0.hasPrefix("$") }) { isAbandoned = true }
    }

    func willPromote() { isPromoting = true }

    func committed(_ chunk: Chunk, in name: String, _ world: World) {
        chunk.forEachMessage { message in
            world.history.topic(name).texts[message.sequence.rawValue] = Array(message.body.payload)
            return true
        }
        guard world.settings.region == .hub else { return }
        let topic = String(name.dropFirst("\(Self.account)/".count))
        var messages = held.removeValue(forKey: topic) ?? [:]
        chunk.forEachMessage { message in
            messages[message.sequence] = Self.job(in: message.body.payload)
            return true
        }
        let (count, removals) = (messages.count, chunk.removals)
        held[topic] = messages.filter { sequence, _ in
            sequence >= chunk.header.firstSequence
                && !removals.contains { ($0.first..<$0.end).contains(sequence) }
        }
        if held[topic]?.count != count, !isPromoting { verify(world) }
    }

    private func verify(_ world: World) {
        let present = Set(held.values.flatMap(\.values))
        let lost = promised.first { !present.contains($0) }
        world.checker.require(
            lost == nil,
            Self.check,
            "the standby lacks job \(lost ?? 0), which is older than its reported lag"
        )
    }
}
