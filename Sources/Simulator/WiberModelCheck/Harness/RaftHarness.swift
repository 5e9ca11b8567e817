import WiberBase
import WiberRaft

/// A cluster of Raft state machines with one clock, and with faulty disks and a faulty network.
///
/// The seed determines the entire run.
final class RaftHarness {
    /// A log entry with a number that stands in for its payload.
    struct Entry: Equatable {
        var term: Term
        var kind: EntryKind
        var payload: UInt64

        var configuration: Configuration? {
            if case .configuration(let configuration) = kind { configuration } else { nil }
        }
    }

    /// A scheduled event.
    enum Event {
        case deliver(Envelope)
        case diskDone(node: Int, incarnation: Int)
        case collected(node: Int, incarnation: Int, Collection)
        case linkEnded(at: Int, of: Int)
        case linkRefused(at: Int, of: Int)
        case reconnect(Int, Int)
        case heartbeat
    }

    /// A message in flight, with the payloads of its entries.
    struct Envelope {
        var from: Int
        var to: Int
        /// The member IDs of the two nodes when the message was sent.
        var sender: NodeID
        var receiver: NodeID
        var message: RaftMessage
        var payloads: [UInt64]
    }

    /// A range of entries that Raft asked the driver to read and send.
    struct Collection {
        var to: NodeID
        var request: AppendRequest
        var from: LogIndex
        var through: LogIndex
    }

    /// Delays in nanoseconds, and fault rates.
    struct Conditions {
        var latency: ClosedRange<UInt64> = 1_000_000...1_000_000
        var diskTime: ClosedRange<UInt64> = 1_000_000...1_000_000
        /// These four rates are in thousandths.
        var dropped: UInt64 = 0
        var duplicated: UInt64 = 0
        var slowReads: UInt64 = 0
        var failedReads: UInt64 = 0
        var entriesPerAppend: UInt64 = 1_000
    }

    var conditions = Conditions()
    var now = Instant(nanoseconds: 1_000_000_000)
    var random: RandomSource
    var nodes: [HarnessNode] = []
    var events: [(at: Instant, number: UInt64, event: Event)] = []
    var eventNumber: UInt64 = 0
    var payload: UInt64 = 0
    /// The `[sender, receiver]` pairs whose messages are dropped.
    var blocked: Set<[Int]> = []
    var checks = HarnessChecks()
    /// The trace, or `nil` if tracing is off.
    var lines: [String]?
    var showsMessages = true

    /// Creates a cluster whose first `voters` nodes are voters, and whose next `learners` nodes are
    /// learners.
    init(count: Int, voters: Int? = nil, learners: Int = 0, seed: UInt64) {
        random = RandomSource(seed: seed)
        let voters = voters ?? count
        let configuration = Configuration(
            voters: (1...max(1, voters)).map { NodeID(UInt64($0)) },
            learners: (0..<learners).map { NodeID(UInt64(voters + 1 + $0)) }
        )
        for nodeIndex in 0..<count {
            let id = NodeID(UInt64(nodeIndex + 1))
            let initial =
                configuration.contains(id) ? configuration : Configuration(voters: [])
            nodes.append(HarnessNode(id: id, initial: initial, seed: random.next()))
            nodes[nodeIndex].start(now)
        }
        schedule(.heartbeat, after: 0)
    }

    func roll(_ thousandths: UInt64) -> Bool {
        thousandths > 0 && random.next() % 1_000 < thousandths
    }

    func pick(_ range: ClosedRange<UInt64>) -> UInt64 {
        range.lowerBound + random.next() % (range.upperBound - range.lowerBound + 1)
    }

    func schedule(_ event: Event, after nanoseconds: UInt64) {
        eventNumber += 1
        let at = now + Instant.Span(nanoseconds: nanoseconds)
        var position = events.count
        while position > 0, events[position - 1].at <= at { position -= 1 }
        events.insert((at, eventNumber, event), at: position)
    }

    /// Advances the clock, and handles all events and deadlines that become due.
    func run(milliseconds: UInt64) {
        let end = now + .milliseconds(milliseconds)
        while let next = nextMoment(), next <= end {
            now = max(now, next)
            if let last = events.last, last.at <= now {
                events.removeLast()
                handle(last.event)
            } else {
                fireDeadline()
            }
        }
        now = end
    }

    private func nextMoment() -> Instant? {
        var next = events.last?.at
        for node in nodes {
            guard let deadline = node.raft?.nextDeadline, deadline != .distantFuture else {
                continue
            }
            next = min(next ?? deadline, deadline)
        }
        return next
    }

    private func fireDeadline() {
        for nodeIndex in nodes.indices {
            guard let raft = nodes[nodeIndex].raft, raft.nextDeadline <= now else { continue }
            let deadline = raft.nextDeadline
            step(nodeIndex, .deadline)
            if let after = nodes[nodeIndex].raft?.nextDeadline, after <= now, after == deadline {
                checks.fail("node \(nodeIndex + 1) has a deadline that never passes")
                nodes[nodeIndex].raft = nil
            }
            return
        }
    }

    private func handle(_ event: Event) {
        switch event {
        case .deliver(let envelope): deliver(envelope)
        case .diskDone(let node, let incarnation):
            if nodes[node].incarnation == incarnation { diskDone(node) }
        case .collected(let node, let incarnation, let collection):
            if nodes[node].incarnation == incarnation { finish(collection, at: node) }
        case .linkEnded(let at, let of): step(at, .linkEnded(NodeID(UInt64(of + 1))))
        case .linkRefused(let at, let of):
            if nodes[of].raft == nil { step(at, .linkRefused(NodeID(UInt64(of + 1)))) }
        case .reconnect(let one, let other): reconnect(one, other)
        case .heartbeat:
            heartbeat()
            schedule(.heartbeat, after: 50_000_000)
        }
    }
}

/// A Raft state machine, the in-memory state of its driver, and its disk.
struct HarnessNode {
    /// A queued disk write.
    enum DiskWork {
        case append(from: LogIndex, [RaftHarness.Entry], tag: Term)
        case persist(HardState)
    }

    private(set) var id: NodeID
    private(set) var initial: Configuration
    let seed: UInt64
    var priority = RaftOptions.priorityMax
    var incarnation = 0
    /// `nil` while crashed.
    var raft: Raft?
    var log: [RaftHarness.Entry] = []
    var commit = LogIndex.zero
    var liveness = Liveness()
    /// The contents of the disk.
    var diskLog: [RaftHarness.Entry] = []
    var diskHardState = HardState()
    var diskQueue: [DiskWork] = []
    /// The number of queued writes that are in progress.
    var diskBusy = 0
    var isDiskStalled = false
    /// The incarnation of each peer at the last connection, by node index.
    var knownIncarnations: [Int: Int] = [:]

    init(id: NodeID, initial: Configuration, seed: UInt64) {
        self.id = id
        self.initial = initial
        self.seed = seed
    }

    /// Becomes a new member with an empty disk, like a node that rejoins a group.
    mutating func renew(since entry: LogIndex) {
        id = NodeID(id.node, since: entry)
        initial = Configuration(voters: [])
        diskLog = []
        diskHardState = HardState()
    }

    /// Starts the node from the contents of its disk.
    mutating func start(_ now: Instant) {
        incarnation += 1
        log = diskLog
        commit = .zero
        liveness = Liveness()
        diskQueue = []
        diskBusy = 0
        var runs: [EntryID] = []
        var configurations: [(LogIndex, Configuration)] = []
        for (position, entry) in log.enumerated() {
            let index = LogIndex(UInt64(position + 1))
            if runs.last?.term != entry.term {
                runs.append(EntryID(index: index, term: entry.term))
            }
            if case .configuration(let configuration) = entry.kind {
                configurations.append((index, configuration))
            }
        }
        var options = RaftOptions(seed: seed &+ UInt64(incarnation))
        options.priority = priority
        raft = Raft(
            id: id,
            options: options,
            hardState: diskHardState,
            log: RaftLog(
                runs: runs,
                last: LogIndex(UInt64(log.count)),
                initial: initial,
                configurations: configurations
            ),
            commit: .zero,
            now: now
        )
    }

    /// The entry at `index` in the in-memory log.
    func entry(_ index: LogIndex) -> RaftHarness.Entry? {
        index > .zero && index.rawValue <= log.count ? log[Int(index.rawValue) - 1] : nil
    }
}
