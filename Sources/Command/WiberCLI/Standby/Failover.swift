import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// The promotion of one account's standby, once its checks have passed.
struct Failover: Sendable {
    enum Mode: Sendable {
        /// The primary must be gone.
        case afterLoss
        /// The primary must be idle, and the standby must have all its data.
        case planned
        case forced
    }

    private static let second: UInt64 = 1_000_000_000
    /// The time for which a primary must be silent, so that an election does not look like a loss.
    private static let silence = 5 * second

    private let standby: Standby
    private var status: StandbyStatus
    /// Whether the standby is known to have everything that the primary has.
    private var isLossless = false

    /// Checks all accounts at the same time, so that none is promoted if one is refused.
    static func prepare(_ standbys: [Standby], _ mode: Mode) async throws -> [Failover] {
        try await withThrowingTaskGroup(of: Failover.self) { group in
            for standby in standbys {
                group.addTask {
                    var failover = Failover(standby: standby, status: try await standby.status())
                    try await failover.check(mode)
                    return failover
                }
            }
            var all: [Failover] = []
            for try await failover in group { all.append(failover) }
            return all.sorted { $0.standby.account < $1.standby.account }
        }
    }

    private var now: Timestamp { status.now ?? .zero }

    private mutating func check(_ mode: Mode) async throws {
        let start = now
        switch mode {
        case .forced:
            // The last messages of a running primary are worth a short wait.
            try await wait(seconds: 5) {
                $0.primary != .answers || $0.completeUntil ?? .zero >= start
            }
        case .afterLoss: try await requireLoss(since: start)
        case .planned: try await requireIdle(since: start)
        }
        guard
            let topic = status.topics.first(where: {
                $0.problem.hasPrefix(StandbyStatus.Topic.blocked)
            })
        else { return }
        let name = TopicName(topic.name, in: standby.account)
        throw ClientError.refused(
            "Nothing was promoted, because of topic \(name). \(topic.problem)"
        )
    }

    private mutating func requireLoss(since start: Timestamp) async throws {
        try await wait(seconds: 30) { status in
            let silent = (status.now ?? .zero).rawValue &- (status.lastContact ?? start).rawValue
            return switch status.primary {
            case .answers: status.lastContact ?? .zero > start
            case .silent: silent >= Self.silence
            case .refuses, .replaced: true
            case .unknown: false
            }
        }
        guard status.primary == .silent || status.primary == .replaced else {
            throw refusal(
                "The primary \(status.primary == .unknown ? "may be" : "is") running, and can take"
                    + " writes. To switch over without loss, stop its clients and add --planned."
            )
        }
        // The standby's own connection may end on the only server that has failed.
        if status.primary == .silent, try await standby.isReachable(status.remote.text) {
            throw refusal(
                "A server of the primary accepts connections, so the primary may still take writes."
                    + " Stop all its servers."
            )
        }
        let broken = status.topics.filter { !$0.problem.isEmpty }.map(\.name.text)
        guard status.completeUntil == nil || !broken.isEmpty else { return }
        throw refusal(
            "The standby is incomplete\(broken.isEmpty ? "" : ", because of topic \(broken[0])")."
                + " `wiber standby status` has the details."
        )
    }

    /// Waits until the standby has what was written before the command, and then nothing more.
    private mutating func requireIdle(since start: Timestamp) async throws {
        var caughtUp = start
        for isFirst in [true, false] {
            let goal = Timestamp(caughtUp.rawValue + (isFirst ? 0 : Self.second))
            try await wait(seconds: 60) { $0.completeUntil ?? .zero >= goal || !$0.problem.isEmpty }
            guard status.completeUntil ?? .zero >= goal else {
                throw refusal(
                    "The standby does not catch up. `wiber standby status` has the reason."
                )
            }
            if isFirst { caughtUp = now }
        }
        guard status.lastWrite ?? .zero <= caughtUp else {
            throw refusal(
                "Topic \(status.lastWritten) is still in use on the primary. Stop its publishers and"
                    + " consumers, and run this command again."
            )
        }
        isLossless = true
    }

    private mutating func wait(seconds: Int, until isDone: (StandbyStatus) -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(seconds)
        while !isDone(status), .now < deadline {
            try await Task.sleep(for: .milliseconds(100))
            status = try await standby.status()
        }
    }

    private func refusal(_ text: String) -> ClientError {
        .refused(
            "Nothing was promoted, because of account \(standby.account). \(text) To promote anyway,"
                + " add --force."
        )
    }

    func perform(as format: OutputFormat) async throws {
        try await standby.promote()
        let notes = await standby.externalCopies().map {
            "\($0): It copies from another cluster. If that origin is a work queue or has interest"
                + " retention, delete the old primary's consumer JS_SRC_... there."
        }
        guard format == .text else {
            var fields = StandbyReport.fields(of: standby, status)
            (fields["promoted"], fields["lossless"], fields["notes"]) = (true, isLossless, notes)
            return Terminal.printJSON(fields)
        }
        var lines = [
            "Promoted account \(standby.account) with \(Units.count(status.topicCount, "topic")). "
                + (isLossless ? "Nothing was lost." : loss)
        ]
        lines += StandbyReport.laggards(in: status, of: standby.account) + notes
        Terminal.say(lines.map(Terminal.safe).joined(separator: "\n"))
    }

    private var loss: String {
        guard let complete = status.completeUntil else {
            return "It was incomplete, and lacks data."
        }
        let text = "It has all that the primary had acknowledged by \(complete.rfc3339)"
        guard let contact = status.lastContact, contact > complete else { return text + "." }
        return text
            + ", \(StandbyReport.seconds(contact.rawValue - complete.rawValue)) before its last answer."
    }
}
