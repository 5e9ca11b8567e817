import WiberBase
import WiberConsumer
import WiberMeta

/// The account in one cluster of the scenario `failover`, as its committed entries describe it.
final class FailoverSite {
    /// A log, which keeps its group when it is frozen, renamed or continued.
    final class Topic {
        var configuration: TopicConfiguration
        /// The number in the payload of each message that is not deleted.
        var live: [Sequence: Int] = [:]
        /// The messages without a number: schedules, their runs, and the jobs that get canceled.
        var unnumbered: Set<Sequence> = []
        var first = Sequence.zero
        /// Whether the last committed entry keeps a leader with outdated metadata from writing.
        var isFenced = false
        /// The jobs and the state of the consumers; both stay empty unless the topic is a job queue.
        var forms = QueueForms()
        private var state = ConsumerState()

        init(_ configuration: TopicConfiguration) { self.configuration = configuration }

        var name: String { configuration.name.text }
        var isSaved: Bool { name.hasPrefix("SAVED_") }

        /// Whether the topic is or was a mirror or a source, which cannot stand in for its origin.
        var isDerived: Bool {
            name.split(separator: "_").contains { $0 == "mirror" || $0 == "merged" }
        }

        /// Whether the queue may have replaced forms, because it has imported messages since its
        /// last repair.
        var awaitsRepair: Bool { state.positions[OutlineMark.key] != nil }

        /// Follows an entry of a job queue.
        func applyToQueue(_ chunk: Chunk) {
            forms.apply(chunk)
            state.positions.follow(chunk.id)
            if chunk.header.kind == .state { _ = try? StateEntry.apply(chunk, to: &state) }
        }

        /// Describes the first message that `other` lacks at the same sequence, if there is one.
        func firstMissing(in other: Topic?) -> String? {
            live.filter { other?.live[$0.key] != $0.value }.min { $0.key < $1.key }.map {
                sequence,
                number in
                let found = other?.live[sequence].map { "message \($0)" } ?? "nothing"
                return "\(found) at sequence \(sequence), where \(name) has message \(number)"
            }
        }
    }

    let name: String
    unowned let world: World
    var role = AccountRole(site: 0)
    /// Whether the account has a supervisor.
    var isStarted = false
    var topics: [GroupID: Topic] = [:]
    /// The true time before which the standby has claimed to be complete; `nil` if it has not.
    private(set) var claim: UInt64?
    /// Increases whenever the earlier claims stop to hold.
    private(set) var generation = 0
    /// The messages that the promotion in progress must keep, with the times of their acknowledgements.
    var promised: [Int: UInt64] = [:]
    /// The same for the changes of the job queue.
    var promisedChanges: [QueueAuditor.Change: UInt64] = [:]
    /// The runs that the promotion in progress continues.
    var promisedRuns = RunHistory()
    /// The runs so far; `nil` while the cluster copies them from the other one.
    var runs: RunHistory? = RunHistory()
    /// Whether a switchover has taken the last data, so that no new message may be stored.
    var isSealed = false
    /// Whether the operator has ever forced a promotion here, which opens a closed account.
    var wasForced = false

    /// The error of a reported lag, which the clocks of two nodes may measure, in nanoseconds.
    private static let lagError: UInt64 = 50_000_000

    init(_ name: String, _ world: World) {
        self.name = name
        self.world = world
    }

    var sortedTopics: [Topic] { topics.sorted { $0.key < $1.key }.map(\.value) }

    /// Whether the standby has reported a lag, and has compared and counted all its former topics.
    var isComplete: Bool {
        claim != nil
            && !topics.values.contains {
                $0.configuration.isFrozen || $0.configuration.successor != nil
            }
    }

    /// The messages that clients can get without looking into saved topics.
    var messages: Set<Int> {
        Set(topics.values.filter { !$0.isSaved && !$0.isDerived }.flatMap(\.live.values))
    }

    subscript(name: String) -> Topic? { topics.values.first { $0.name == name } }

    /// Notes a lag that the standby has reported to a request from the true time `asked`.
    func didReport(lag: UInt64, asked: UInt64) {
        claim = max(claim ?? 0, asked - min(asked, lag + Self.lagError))
    }

    func withdrawClaim() {
        claim = nil
        generation += 1
    }

    var roleText: String {
        let flags = [
            (role.isSuperseded, "superseded"), (role.isPlanned, "planned"),
            (role.isForced, "forced"),
            (role.owesNotice, "owes notice"), (role.replacer != 0, "replaceable"),
            (isStarted, "started"),
            (!role.note.isEmpty, "'\(role.note)'"),
        ]
        let start = "\(role.state) in epoch \(role.epoch), ticket \(role.ticket)"
        return ([start] + flags.filter(\.0).map(\.1)).joined(separator: ", ")
    }

    var summary: String {
        let parts = sortedTopics.map { topic in
            let settings = topic.configuration
            var state = settings.isFrozen ? "frozen" : settings.isInert ? "inert" : "active"
            if settings.isSupervised { state = "standby" }
            if settings.successor != nil { state = "uncounted" }
            return "\(topic.name) \(state) \(topic.live.count)"
        }
        return "\(name) is \(roleText) [\(parts.joined(separator: ", "))]"
    }
}
