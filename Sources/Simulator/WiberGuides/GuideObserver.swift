import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberNode
import WiberRaft
import WiberSim
import WiberTime

/// Watches the nodes of a guide's run, and adds their changes to the timeline.
final class GuideObserver {
    /// The most entries of a log that a snapshot has.
    private static let logLengthMax: UInt64 = 24

    private(set) var group: GroupID?
    private let guide: Guide
    private let world: World
    private let timeline: GuideTimeline
    /// Every entry that any node has had, because nodes drop entries from memory.
    private var entries: [UInt64: [GuideEntry]] = [:]
    private var subscribers: [GuideSubscriber] = []
    /// The highest index that any node has committed.
    private var committed: UInt64 = 0

    init(_ guide: Guide, world: World, timeline: GuideTimeline) {
        self.guide = guide
        self.world = world
        self.timeline = timeline
        timeline.picture.nodes = Array(repeating: GuideNode(), count: guide.nodeCount)
        timeline.picture.clocks = Array(repeating: GuideClock(), count: guide.nodeCount)
        guard guide == .eventTime else { return }
        // The story's window reads last, so that at a caption all windows have read the same entry.
        let others = GuideSubscriber.windows.filter { $0 != GuideSubscriber.scriptWindow }
        subscribers = (others + [GuideSubscriber.scriptWindow]).map {
            GuideSubscriber(window: $0, timeline: timeline)
        }
    }

    /// The newest snapshot of each node.
    var nodes: [GuideNode] { timeline.picture.nodes }

    /// Records the state of every node, as the start of the timeline.
    func recordAll() {
        for nodeIndex in nodes.indices {
            record(nodes[nodeIndex], nodeIndex)
            record(timeline.picture.clocks[nodeIndex], nodeIndex)
        }
    }

    /// Records the changes of a node since its last snapshot.
    func inspect(at nodeIndex: Int) {
        let (old, new) = (nodes[nodeIndex], snapshot(nodeIndex))
        guard new != old else { return }
        record(new, nodeIndex)
        for event in new.events(since: old, on: nodeIndex) { timeline.add(event, at: world.now) }
        if guide == .clocks, new.role == .leader {
            noteStamps(new.log, since: old.log, on: nodeIndex)
        }
        if new.role == .repairing, old.role != .repairing {
            let text = "\(GuideNode.name(nodeIndex)) finds a wrong checksum in its log"
            timeline.add(GuideEvent(.damageFound, on: nodeIndex, text), at: world.now)
        }
        if new.role.isActive, old.role == .repairing {
            let text = "\(GuideNode.name(nodeIndex)) has repaired its log"
            timeline.add(GuideEvent(.repaired, on: nodeIndex, text), at: world.now)
        }
        while committed < new.commit {
            committed += 1
            if let entry = entry(committed, on: nodeIndex) { store(entry) }
        }
    }

    func markCorrupt(_ index: UInt64, on nodeIndex: Int) {
        var node = nodes[nodeIndex]
        node.corrupt.append(index)
        record(node, nodeIndex)
    }

    private func record(_ node: GuideNode, _ nodeIndex: Int) {
        timeline.picture.nodes[nodeIndex] = node
        timeline.add(to: .states, at: world.now) { json in
            json.field("node", GuideNode.name(nodeIndex))
            node.write(into: &json)
        }
    }

    // MARK: Snapshots

    private func snapshot(_ nodeIndex: Int) -> GuideNode {
        let machine = world.machines[nodeIndex]
        var node = nodes[nodeIndex]
        node.skew = machine.clock.offset
        node.silentSince = nil
        guard let view = machine.core?.inspector.view(of: Guide.topicName) else {
            let isRepairing =
                !node.corrupt.isEmpty && machine.core?.inspector.recoveryProblem != nil
            node.role = machine.isUp ? (isRepairing ? .repairing : .starting) : .down
            node.leader = nil
            node.log.removeAll { [durable = node.durable] in $0.index > durable }
            return node
        }
        group = view.id
        // Entries stay in the write-ahead log, and a node verifies all of it when it starts.
        if !node.role.isActive { node.corrupt = [] }
        node.role = Self.role(view.role)
        node.term = view.term.rawValue
        node.leader = world.machines.firstIndex { $0.id == view.leader?.node }
        node.durable = view.durable.rawValue
        node.commit = view.commit.rawValue
        node.firstSequence = view.firstSequence.rawValue
        // The consumers guide draws no logs.
        let last = guide == .consumers ? 0 : view.last.index.rawValue
        node.log = (last - min(last, Self.logLengthMax)..<last).compactMap {
            entry($0 + 1, on: nodeIndex)
        }
        if let leader = node.leader, node.role == .follower,
            !world.machines[leader].isUp || world.network.isBlocked(from: leader, to: nodeIndex)
        {
            node.silentSince = machine.heard[leader].map(timeline.time)
        }
        return node
    }

    private static func role(_ role: Role) -> GuideNode.Role {
        switch role {
        case .follower: .follower
        case .preCandidate: .preCandidate
        case .candidate: .candidate
        case .leader: .leader
        }
    }

    private func entry(_ index: UInt64, on nodeIndex: Int) -> GuideEntry? {
        guard let core = world.machines[nodeIndex].core, let group,
            let slot = core.inspector.slots.last(where: {
                core.inspector.view($0)?.id == group
            }),
            let term = core.inspector.term(slot, at: LogIndex(index))
        else { return nil }
        if let known = entries[index]?.first(where: { $0.term == term.rawValue }) { return known }
        guard let entry = core.inspector.chunk(group, at: LogIndex(index)).map(GuideEntry.init)
        else {
            return nil
        }
        entries[index, default: []].append(entry)
        return entry
    }

    // MARK: Time

    private func noteStamps(_ log: [GuideEntry], since old: [GuideEntry], on nodeIndex: Int) {
        for message in log.filter({ !old.contains($0) }).flatMap(\.messages) {
            let stamp = timeline.time(of: message.time)
            timeline.picture.stamps.append(message)
            timeline.add(to: .stamps, at: world.now) { json in
                json.field("text", message.label)
                json.field("timestamp", millisecondsOf: stamp)
                json.field("lamport", message.lamport)
            }
            let text = "stamps \(message.label) with the Lamport value \(message.lamport)"
            var event = GuideEvent(.stamped, on: nodeIndex, "\(GuideNode.name(nodeIndex)) \(text)")
            event.labels = [message.label]
            timeline.add(event, at: world.now)
        }
    }

    private func store(_ entry: GuideEntry) {
        for message in entry.messages {
            timeline.picture.stored += message.label
            let eventTime = message.eventTime.map(timeline.time(of:))
            timeline.add(to: .stored, at: world.now) { json in
                json.field("sequence", message.sequence)
                json.field("text", message.label)
                json.field("eventTime", millisecondsOf: eventTime)
            }
        }
        for index in subscribers.indices { subscribers[index].read(entry, at: world.now) }
    }

    /// Reads a node's clocks, which are up to date only after a turn or a receipt.
    func sampleClock(_ nodeIndex: Int) {
        guard let inspector = world.machines[nodeIndex].core?.inspector else { return }
        let (old, status) = (timeline.picture.clocks[nodeIndex], inspector.timeStatus)
        let error = inspector.clocks.time.rawValue &- MachineClock.epoch &- world.now
        let state = status.own.state
        let clock = GuideClock(
            clusterError: Int64(bitPattern: error),
            hybrid: status.latest.hlc,
            lamport: status.latest.lamport,
            isOutlier: state == .unsynchronized ? old.isOutlier : state == .outlier
        )
        guard clock != old else { return }
        record(clock, nodeIndex)
        guard clock.isOutlier != old.isOutlier else { return }
        let text = clock.isOutlier ? "finds that its clock is wrong" : "trusts its clock again"
        let kind: GuideEvent.Kind = clock.isOutlier ? .outlier : .clockRecovered
        timeline.add(GuideEvent(kind, on: nodeIndex, "\(status.own.name) \(text)"), at: world.now)
    }

    private func record(_ clock: GuideClock, _ nodeIndex: Int) {
        timeline.picture.clocks[nodeIndex] = clock
        guard guide == .clocks else { return }
        let hybrid = clock.hybrid > .zero ? timeline.time(of: clock.hybrid) : nil
        timeline.add(to: .clocks, at: world.now) { json in
            json.field("node", GuideNode.name(nodeIndex))
            json.field("outlier", clock.isOutlier)
            json.field("clusterError", millisecondsOf: clock.clusterError)
            json.field("hlc", millisecondsOf: hybrid)
            json.field("lamport", clock.lamport)
        }
    }
}
