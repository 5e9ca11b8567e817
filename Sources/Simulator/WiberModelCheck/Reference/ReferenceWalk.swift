import WiberBase
import WiberRaft
package import WiberRaftReference

/// A random walk of a ``RaftWorld`` in which the reference implementation validates every step.
///
/// The network loses, duplicates and reorders messages. The seed determines the entire walk.
package struct ReferenceWalk {
    /// The result of a walk.
    package struct Report: Equatable, Sendable, CustomStringConvertible {
        /// The number of validated Raft steps.
        package var steps = 0
        /// The number of elected leaders.
        package var elections = 0
        /// The number of times that a commit index advanced.
        package var commits = 0
        /// The number of falsified observations.
        package var mutations = 0
        /// The first violation, or `nil` if there was none.
        package var refusal: String?

        /// Creates an empty report.
        package init() {}

        /// The counts and the violation, on one line.
        package var description: String {
            "\(steps) steps, \(elections) elections, \(commits) commits, \(mutations) falsified"
                + (refusal.map { ": \($0)" } ?? "")
        }
    }

    private var world: RaftWorld
    private var random: RandomSource

    private init(
        seed: UInt64,
        nodes: Int,
        mutation: ObservationMutation?,
        misbehaviour: Misbehaviour?
    ) {
        var bounds = ExplorationBounds()
        bounds.nodes = nodes
        bounds.termMax = 1 << 40
        bounds.entriesMax = 1 << 40
        bounds.envelopesMax = 12 * nodes
        bounds.crashesMax = .max
        bounds.dropsMax = .max
        bounds.duplicatesMax = .max
        bounds.timeoutsMax = .max
        bounds.resignationsMax = .max
        bounds.retriesMax = .max
        bounds.isPreVoteAtOnce = false
        bounds.isMembershipFixed = seed % 2 == 0
        world = RaftWorld(bounds: bounds, misbehaviour: misbehaviour)
        world.references = ReferenceCluster(
            world.replicas.map(\.value.id),
            mutation: mutation
        )
        random = RandomSource(seed: seed)
    }

    /// Performs `actions` random actions, or stops at the first violation.
    package static func run(
        seed: UInt64,
        nodes: Int,
        actions: Int,
        mutation: ObservationMutation? = nil,
        misbehaviour: Misbehaviour? = nil
    ) -> Report {
        var walk = ReferenceWalk(
            seed: seed,
            nodes: nodes,
            mutation: mutation,
            misbehaviour: misbehaviour
        )
        for _ in 0..<actions where walk.world.violation == nil { walk.act() }
        var report = Report()
        report.refusal = walk.world.violation
        if let references = walk.world.references {
            report.steps = references.steps
            report.elections = references.elections
            report.commits = references.commits
            report.mutations = references.mutations
        }
        return report
    }

    /// Performs one random action.
    ///
    private mutating func pick<Element>(_ elements: [Element]) -> Element? {
        elements.isEmpty ? nil : elements[Int(random.next() % UInt64(elements.count))]
    }

    /// Actions that make progress are the most likely.
    private mutating func act() {
        let kind = ActionKind(random.next() % 1_000)
        let nodeIndex = Int(random.next() % UInt64(world.replicas.count))
        switch kind {
        case .transfer: world.step(nodeIndex, .transfer(to: nil))
        case .read: world.step(nodeIndex, .readIndex(context: random.next()))
        case .change: changeConfiguration(nodeIndex)
        case .deliver, .write, .propose, .timeout, .retry, .lose, .crash, .resign, .restart:
            let actions = world.actions
            let wanted = actions.filter { kind == ActionKind($0) }
            guard let action = pick(wanted) else {
                let deliveries = actions.filter { ActionKind($0) == .deliver }
                guard let envelope = pick(deliveries)
                else {
                    return
                }
                return world.perform(envelope)
            }
            world.perform(action)
        }
    }

    private mutating func changeConfiguration(_ nodeIndex: Int) {
        let voters = world.replicas.map(\.value.id).filter { _ in random.next() % 1_000 < 700 }
        let target = Configuration.Target(voters: voters)
        guard !world.bounds.isMembershipFixed,
            world.replicas[nodeIndex].value.raft?.refusal(of: target) == nil
        else { return }
        world.step(nodeIndex, .changeConfiguration(target))
    }
}

/// The kind of action that the walk tries next.
private enum ActionKind: Equatable {
    case deliver
    case write
    case propose
    case timeout
    case retry
    case lose
    case crash
    case resign
    case restart
    case transfer
    case read
    case change

    /// Maps a random number from 0 to 999 to a kind of action.
    init(_ number: UInt64) {
        switch number {
        case 0..<480: self = .deliver
        case 480..<760: self = .write
        case 760..<830: self = .propose
        case 830..<860: self = .timeout
        case 860..<900: self = .retry
        case 900..<925: self = .lose
        case 925..<935: self = .crash
        case 935..<937: self = .resign
        case 937..<957: self = .restart
        case 957..<962: self = .transfer
        case 962..<992: self = .read
        default: self = .change
        }
    }

    init(_ action: RaftAction) {
        switch action {
        case .deliver, .duplicate: self = .deliver
        case .drop: self = .lose
        case .write: self = .write
        case .timeout: self = .timeout
        case .resign: self = .resign
        case .retry: self = .retry
        case .propose: self = .propose
        case .crash: self = .crash
        case .restart: self = .restart
        }
    }
}
