import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// The promotion of one account's standby, once its checks have passed.
struct Failover: Sendable {
    enum Mode: Sendable {
        /// The primary must be gone.
        case afterLoss
        /// The standby closes the primary, and waits for its last data.
        case planned
        /// The same, but a primary that cannot be closed only has to be idle.
        case plannedWithoutClients
        case forced
    }

    private static let second: UInt64 = 1_000_000_000
    /// The time for which a primary must be silent, so that an election does not look like a loss.
    private static let silence = 5 * second

    private var state: StandbyState
    private let mode: Mode
    /// Whether the standby is known to have everything that the primary has.
    private var isLossless = false

    /// Checks all accounts at the same time, so that none is promoted if one is refused.
    static func prepare(_ states: [StandbyState], _ mode: Mode) async throws -> [Failover] {
        try await withThrowingTaskGroup(of: Failover.self) { group in
            for state in states {
                group.addTask {
                    var failover = Failover(state: state, mode: mode)
                    try await failover.check()
                    return failover
                }
            }
            var all: [Failover] = []
            for try await failover in group { all.append(failover) }
            return all.sorted { $0.standby.account < $1.standby.account }
        }
    }

    private var standby: Standby { state.standby }
    private var status: StandbyStatus { state.status ?? StandbyStatus() }
    private var now: Timestamp { status.now ?? .zero }

    /// Whether an earlier command has got so far that only its end is awaited.
    private var isDecided: Bool { state.isPrimary || state.role.state == .promoting }

    private mutating func check() async throws {
        guard !isDecided else { return }
        if state.report.storesRoles, state.role.state == .primary, state.report.copyCount == 0 {
            throw ClientError.refused(
                "Nothing was promoted, because account \(state.account) has never followed its remote. To"
                    + " use it as it is, run `wiber standby stop`."
            )
        }
        if mode != .forced, state.role.state == .closed || state.status == nil {
            throw refusal(state.advice ?? "")
        }
        let start = now
        switch mode {
        case .forced:
            // The last messages of a running primary are worth a short wait.
            try await wait(seconds: 5) {
                $0.primary != .answers || $0.completeUntil ?? .zero >= start
            }
        case .afterLoss: try await requireLoss(since: start)
        case .planned, .plannedWithoutClients: try await requireSwitchover(since: start)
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
            case .refuses, .replaced, .unfit: true
            case .unknown: false
            }
        }
        guard !isDecided else { return }
        if status.primary == .unfit { throw refusal(status.problem) }
        guard status.primary == .silent || status.primary == .replaced else {
            throw refusal(
                "The primary \(status.primary == .unknown ? "may be" : "is") running, and can take"
                    + " writes. To switch over without loss, add --planned."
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

    /// Makes sure that the primary can be closed, and will not stay closed for long.
    private mutating func requireSwitchover(since start: Timestamp) async throws {
        guard state.role.state != .switching else { return }
        try await wait(seconds: 60) { $0.completeUntil ?? .zero >= start || !$0.problem.isEmpty }
        guard status.completeUntil ?? .zero >= start, !state.hasProblem else {
            throw refusal("The standby does not catch up. `wiber standby status` has the reason.")
        }
        guard !status.mayClose || !state.report.storesRoles else { return }
        guard mode == .plannedWithoutClients else {
            throw ClientError.refused(
                "Nothing was promoted, because the primary of account \(state.account) cannot be closed. Both"
                    + " clusters need feature level 3, and the remote's user needs the permission to publish to"
                    + " $JS.API.STANDBY.CLOSE. Or stop the primary's clients and schedules, and add --clients-stopped."
            )
        }
        try await requireIdle(since: start)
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
        state = try await standby.wait(seconds: seconds) { $0.status.map(isDone) ?? true }
    }

    private func refusal(_ text: String) -> ClientError {
        .refused(
            "Nothing was promoted, because of account \(standby.account). \(text)"
                + (text.contains("--force") ? "" : " To promote anyway, add --force.")
        )
    }

    // MARK: Promoting

    /// Starts the promotion, which the nodes then finish by themselves.
    func begin() async throws {
        guard !state.isPrimary else { return }
        guard state.report.storesRoles else { return try await standby.promoteWithoutRoles() }
        let closes =
            (mode == .planned || mode == .plannedWithoutClients) && !isLossless && !isDecided
        var request = RoleRequest(closes ? .switchOver : .promote)
        request.isForced = mode == .forced
        request.isLossless = isLossless
        try await standby.change(request)
    }

    /// Waits for the promotion, and then briefly for the old primary's answer.
    private func awaitEnd() async throws -> StandbyState {
        while true {
            let last = try await standby.wait(seconds: 10) {
                $0.role.state != .switching && $0.role.state != .promoting
            }
            if last.role.state == .primary { break }
            guard last.role.state == .switching || last.role.state == .promoting else {
                throw ClientError.refused(
                    "The switchover of account \(last.account) was undone. \(last.role.note)"
                )
            }
            let problems = [last.advice, last.status?.problem].compactMap(\.self).filter {
                !$0.isEmpty
            }
            for line in problems + last.laggards.prefix(3) {
                Terminal.printError(Terminal.safe("Waiting for account \(last.account). \(line)"))
            }
        }
        return try await standby.wait(seconds: mode == .afterLoss ? 0 : 10) {
            !$0.role.owesNotice || !$0.role.note.isEmpty
        }
    }

    func finish(as format: OutputFormat) async throws {
        let last = try await awaitEnd()
        let isLossless = isLossless || last.role.isPlanned
        let isReopened = state.role.state == .closed && last.role.epoch == state.role.epoch
        let count = try await standby.topicCount()
        let notes = isReopened ? [] : await notes(after: last)
        guard format == .text else {
            var fields = state.fields
            fields["promoted"] = true
            fields["lossless"] = isLossless
            fields["notes"] = notes
            fields["topics"] = count
            fields["role"] = "primary"
            fields["epoch"] = last.role.epoch
            return Terminal.printJSON(fields)
        }
        var lines = [
            "Promoted account \(standby.account) with \(Units.count(count, "topic")). "
                + (isLossless ? "Nothing was lost." : loss)
        ]
        if !isLossless { lines += state.laggards }
        if state.isPrimary {
            lines = [
                "Account \(standby.account) is already the primary, in epoch \(last.role.epoch)."
            ]
        }
        if isReopened {
            lines = [
                "Opened account \(standby.account) again. It closes if its standby turns out to have been promoted."
            ]
        }
        Terminal.say((lines + notes).map(Terminal.safe).joined(separator: "\n"))
    }

    private func notes(after last: StandbyState) async -> [String] {
        var notes = await standby.externalCopies().map {
            "\($0): It copies from another cluster. If that origin is a work queue or has interest"
                + " retention, delete the old primary's consumer JS_SRC_... there."
        }
        if last.role.skippedCount > 0 {
            notes.append(
                "\(Units.count(last.role.skippedCount, "topic")) did not answer, and may repeat messages. The meta leader's log has the names."
            )
        }
        guard last.report.storesRoles else {
            return notes + [
                "This cluster lacks feature level 3. It cannot close the old primary, and may store copies and delayed messages twice."
            ]
        }
        if let advice = last.advice { return notes + [advice] }
        guard !state.isPrimary else { return notes }
        return notes + [
            last.role.isFollowed
                ? "The old primary is now the standby."
                : "The old primary does not follow this cluster. To make it the standby, give it a remote for this cluster, and run `wiber standby start` there."
        ]
    }

    private var loss: String {
        guard state.status != nil else {
            return "It lacks what the other cluster has stored since it last followed."
        }
        guard let complete = status.completeUntil else {
            return "It was incomplete, and lacks data."
        }
        let text = "It has all that the primary had acknowledged by \(complete.rfc3339)"
        guard let contact = status.lastContact, contact > complete else { return text + "." }
        return text
            + ", \(StandbyReport.seconds(contact.rawValue - complete.rawValue)) before its last answer."
    }
}
