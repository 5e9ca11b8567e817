import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberLog
import WiberNode
import WiberShardContext
import WiberSim
import WiberTime

/// The failure of a script or a sandbox command, with a message for the reader.
package struct GuideError: Error, CustomStringConvertible {
    /// An error message with the cause and the remedy.
    package let description: String

    init(_ description: String) { self.description = description }
}

/// A simulated cluster with one topic, the faults that a reader can cause, and their timeline.
///
/// The simulator's checkers do not stop it. They know only the random workload, and a reader may
/// damage more than a cluster is built to survive.
final class GuideSimulation: WorldObserver {
    let timeline: GuideTimeline
    /// The consumer's clients, in the consumers guide.
    let workers: GuideWorkers?
    private let consumer: ConsumerObserver?
    private let spaceTime: SpaceTimeObserver?
    private let guide: Guide
    private let world: World
    private let observer: GuideObserver
    private let client: GuideClient
    /// When each recent event from a frame was noted, because Raft repeats unanswered frames.
    private var noted: [String: UInt64] = [:]

    /// Forms a cluster, creates the topic, and begins the timeline once it has a leader.
    init(_ guide: Guide, seed: UInt64) throws(GuideError) {
        var settings = Settings(seed: seed, nodes: guide.nodeCount)
        // Much slower than real hardware, so that messages and syncs can be seen one by one.
        settings.network.delay = 11_000_000...15_000_000
        settings.disk.job = 6_000_000...9_000_000
        // The storage guide shows the write-ahead log, so entries must stay in it.
        settings.log.flushThreshold = 32 << 10
        // The clocks must differ by more than this slow network lets the nodes measure.
        if guide == .clocks { settings.clock.offsets = [40_000_000, 0, -30_000_000] }
        self.guide = guide
        world = World(settings)
        timeline = GuideTimeline(guide)
        consumer = guide == .consumers ? ConsumerObserver(world: world, timeline: timeline) : nil
        workers = guide == .consumers ? GuideWorkers(world, timeline, seed: seed) : nil
        spaceTime = guide == .clocks ? SpaceTimeObserver(world: world, timeline: timeline) : nil
        observer = GuideObserver(guide, world: world, timeline: timeline)
        client = GuideClient(world: world, timeline: timeline)
        world.observer = self
        for nodeIndex in nodeIndexes { world.start(nodeIndex) }
        advance(milliseconds: 1_500)
        world.handle(0, .admin(1, .createTopic(guide.topic)))
        guard run(until: { nodes.allSatisfy { $0.commit > 0 } }), startConsumer() else {
            throw GuideError("The simulated cluster did not form. Try again.")
        }
        advance(milliseconds: 300)
        timeline.begin(at: world.now)
        observer.recordAll()
        consumer?.record()
        let text = "\(GuideNode.name(leader ?? 0)) leads the topic \(Guide.topicName)"
        var event = GuideEvent(.began, on: leader, text)
        event.rule = guide.openingRule
        timeline.add(event, at: world.now)
    }

    /// Creates the guide's consumer if it has one, and returns whether that worked.
    private func startConsumer() -> Bool {
        guard let workers else { return true }
        let letters = TopicConfiguration(name: ConsumerPicture.deadLetterTopic, replicas: 3)
        world.handle(0, .admin(2, .createTopic(letters)))
        guard run(until: { world.leader(of: ConsumerPicture.deadLetterTopic) != nil }) else {
            return false
        }
        workers.createConsumer()
        guard run(until: { timeline.picture.consumer.host != nil }) else { return false }
        advance(milliseconds: 100)
        workers.start()
        return true
    }

    var nodeIndexes: Range<Int> { 0..<guide.nodeCount }
    var nodes: [GuideNode] { observer.nodes }
    var leader: Int? { world.leader(of: Guide.topicName) }
    /// Nanoseconds since the timeline began.
    var elapsed: Int64 { timeline.time(world.now) }

    // MARK: Running

    func advance(milliseconds: UInt64) {
        let end = world.now + milliseconds * 1_000_000
        while step(until: end) {}
    }

    /// Runs until a condition holds, and returns whether it did within 15 simulated seconds.
    func run(until condition: () -> Bool) -> Bool {
        let end = world.now + 15_000_000_000
        while !condition() {
            guard step(until: end) else { return false }
        }
        return true
    }

    /// Simulates the next event, and returns whether there was one before `end`.
    private func step(until end: UInt64) -> Bool {
        let earliest = timeline.nextTime(world.now)
        let clocks = timeline.picture.clocks
        guard world.step(until: end) else { return false }
        guard let spaceTime else { return true }
        // A heartbeat moves the receiver's clocks, but usually causes no turn.
        for nodeIndex in nodeIndexes {
            let heard = world.machines[nodeIndex].heard
            guard nodeIndexes.contains(where: { heard[$0] == world.now }) else { continue }
            observer.sampleClock(nodeIndex)
        }
        spaceTime.stepEnded(at: max(earliest, timeline.time(world.now)), startingFrom: clocks)
        return true
    }

    /// Writes the timeline since the last call, as fields of an object.
    func drain(into json: inout JSONWriter) { timeline.drain(at: world.now, into: &json) }

    /// Writes the fields that do not change during the run.
    func describe(into json: inout JSONWriter) {
        json.object("guide", guide.describe)
        json.object("rules") { json in
            for (kind, rule) in GuideRule.all {
                json.object(kind.rawValue, rule.write)
            }
        }
        if guide == .consumers { json.object("consumerSettings", ConsumerPicture.describeSettings) }
        guard guide == .eventTime else { return }
        json.field("window", GuideSubscriber.scriptWindow)
        json.array("windows", GuideSubscriber.windows) { json, window in
            json.object { $0.field("window", window) }
        }
    }

    // MARK: Callbacks from the world

    func turnEnded(_ nodeIndex: Int, _ effects: [ShardEffect]) {
        observer.sampleClock(nodeIndex)
        observer.inspect(at: nodeIndex)
        consumer?.inspect(at: nodeIndex)
        spaceTime?.turnEnded(nodeIndex)
        for effect in effects {
            if case .write(let connection, let bytes) = effect {
                client.written(bytes, by: nodeIndex, on: connection)
            } else if case .fatal = effect {
                world.after(0) { [weak self] _ in self?.noteGivingUp(nodeIndex) }
            }
        }
    }

    func sent(_ bytes: [UInt8], from: Int, to: Int, arriving arrival: UInt64) {
        guard timeline.hasBegun, guide != .consumers, let group = observer.group else { return }
        spaceTime?.sent(bytes, group: group, from: from, to: to, arriving: arrival)
        for traffic in GuideTraffic.decode(bytes, group: group, to: GuideNode.name(to)) {
            let flight = world.now...arrival
            timeline.addMessage(traffic.kind, traffic.label, from: from, to: to, during: flight)
            guard let (kind, action) = traffic.event else { continue }
            var event = GuideEvent(kind, on: from, "\(GuideNode.name(from)) \(action)")
            event.peer = to
            event.term = traffic.term
            let key = "\(event.text) \(event.term)"
            let before = noted.updateValue(world.now, forKey: key)
            guard kind == .forwarded || world.now - (before ?? 0) > 300_000_000 else { continue }
            timeline.add(event, at: world.now)
        }
    }

    private func noteGivingUp(_ nodeIndex: Int) {
        guard world.machines[nodeIndex].refusal != nil else { return }
        observer.inspect(at: nodeIndex)
        note(
            .gaveUp,
            nodeIndex,
            "\(GuideNode.name(nodeIndex)) cannot recover its data and stays down"
        )
        client.nodeStopped(nodeIndex)
    }

    private func note(_ kind: GuideEvent.Kind, _ nodeIndex: Int?, _ text: String) {
        timeline.add(GuideEvent(kind, on: nodeIndex, text), at: world.now)
    }

    // MARK: Nodes

    func publish(_ request: GuideClient.Request, through nodeIndex: Int) {
        client.publish(request, through: nodeIndex)
    }

    /// Stops nodes until they are restarted.
    func stop(_ victims: [Int], cuttingPower: Bool) {
        let victims = victims.filter { world.machines[$0].isUp }
        guard !victims.isEmpty else { return }
        for nodeIndex in victims {
            world.machines[nodeIndex].downFaults = 1
            if cuttingPower { world.cutPower(nodeIndex) } else { world.kill(nodeIndex) }
            world.machines[nodeIndex].isDiskHung = false
        }
        for nodeIndex in nodeIndexes { observer.inspect(at: nodeIndex) }
        for nodeIndex in victims { consumer?.inspect(at: nodeIndex) }
        let nodeIndex = victims.count == 1 ? victims.first : nil
        let name = nodeIndex.map(GuideNode.name) ?? "Every node"
        note(
            cuttingPower ? .powerCut : .crashed,
            nodeIndex,
            name + (cuttingPower ? " loses power" : " crashes")
        )
        victims.forEach(client.nodeStopped)
    }

    func restart(_ nodeIndex: Int) {
        guard !world.machines[nodeIndex].isUp else { return }
        world.machines[nodeIndex].downFaults = 0
        world.start(nodeIndex)
        guard world.machines[nodeIndex].isUp else { return noteGivingUp(nodeIndex) }
        note(.restarted, nodeIndex, "\(GuideNode.name(nodeIndex)) restarts")
    }

    /// Blocks all writes until the nodes are stopped, so that a scripted power cut precedes them.
    func holdDisks() {
        for machine in world.machines { machine.isDiskHung = true }
    }

    /// Flips a bit of the oldest intact message on a node's disk.
    func corrupt(_ nodeIndex: Int) throws(GuideError) {
        let (node, machine) = (nodes[nodeIndex], world.machines[nodeIndex])
        for entry in node.log where !entry.messages.isEmpty && !node.corrupt.contains(entry.index) {
            // Damage to the last write cannot be told from a torn write until the log is proven.
            machine.noteIdleLog(world.now)
            guard let group = observer.group,
                entry.index <= machine.proven[group]?.through.rawValue ?? 0
            else { break }
            var isFound = false
            for file in machine.disk.paths.compactMap(machine.disk.file) {
                for range in PatternSearch.ranges(of: entry.bytes, in: file.bytes) {
                    file.corrupt(at: range.upperBound - 1, [file.bytes[range.upperBound - 1] ^ 1])
                    isFound = true
                }
            }
            guard isFound else { continue }
            machine.isDamaged = true
            observer.markCorrupt(entry.index, on: nodeIndex)
            let text =
                "A bit flips in \(GuideEntry.describe([entry])) on the disk of \(machine.name)"
            return note(.corrupted, nodeIndex, text)
        }
        throw GuideError(
            "\(machine.name) has no message on disk to corrupt. Publish one and wait a moment."
        )
    }

    // MARK: Clocks

    /// Sets how far a node's system clock is ahead of true time.
    func skew(_ nodeIndex: Int, milliseconds: Int64) {
        world.machines[nodeIndex].clock.step(to: milliseconds * 1_000_000, at: world.now)
        observer.inspect(at: nodeIndex)
        let change = "\(milliseconds.magnitude) ms \(milliseconds < 0 ? "behind" : "ahead")"
        let text = "The clock of \(GuideNode.name(nodeIndex)) is now"
        note(.skewed, nodeIndex, "\(text) \(milliseconds == 0 ? "correct" : change)")
    }

    /// Notes what a node has measured of another node's clock.
    func noteMeasurement(on nodeIndex: Int) {
        guard let peer = world.machines[nodeIndex].core?.inspector.timeStatus.peers.first,
            let reading = peer.reading
        else { return }
        let offset = "\(reading.offset.magnitude / 1_000_000) ± \(reading.bound / 1_000_000) ms"
        let text =
            "\(GuideNode.name(nodeIndex)) measures the clock of \(peer.name):"
            + " \(offset) \(reading.offset < 0 ? "behind" : "ahead of") its own"
        note(.measured, nodeIndex, text)
    }

    // MARK: Links

    /// Cuts every link between a node of `side` and a node of `others`.
    func cut(_ side: [Int], from others: [Int]) {
        for one in side {
            for other in others where other != one && !world.network.isBlocked(from: one, to: other)
            {
                world.network.block(from: one, to: other)
                world.network.block(from: other, to: one)
            }
        }
        recordCuts()
        note(.cut, nil, "The network separates \(Self.list(side)) from \(Self.list(others))")
    }

    /// Heals every link between a node of `side` and a node of `others`.
    func heal(_ side: [Int], with others: [Int]) {
        for one in side {
            for other in others where world.network.isBlocked(from: one, to: other) {
                // The viewer showed the frames on a cut link as lost, so they must not arrive.
                world.network.dropConnections(between: [one, other])
                world.network.unblock(from: one, to: other)
                world.network.unblock(from: other, to: one)
            }
        }
        recordCuts()
        let link = "The link between \(Self.list(side + others)) works again"
        note(.healed, nil, side.count + others.count == 2 ? link : "The network heals")
    }

    /// Holds up all frames between some nodes, or lets them arrive at last.
    func setStalled(_ isStalled: Bool, between stalled: [Int]) {
        for one in stalled {
            for other in stalled where other != one {
                (isStalled ? world.network.block : world.network.unblock)(one, other)
            }
        }
        recordCuts()
        let text =
            "The network between \(Self.list(stalled)) \(isStalled ? "stalls" : "works again")"
        note(isStalled ? .cut : .healed, nil, text)
    }

    private func recordCuts() {
        let pairs = nodeIndexes.flatMap { one in
            nodeIndexes.filter { $0 > one && world.network.isBlocked(from: one, to: $0) }.map {
                [one, $0]
            }
        }
        timeline.add(to: .cuts, at: world.now) { json in
            json.array("links", pairs) { json, pair in
                json.array(pair) { $0.string(GuideNode.name($1)) }
            }
        }
        for nodeIndex in nodeIndexes { observer.inspect(at: nodeIndex) }
    }

    /// `n1, n2 and n3`.
    static func list(_ nodeIndexes: [Int]) -> String {
        let names = nodeIndexes.sorted().map(GuideNode.name)
        guard let last = names.last, names.count > 1 else { return names.joined() }
        return names.dropLast().joined(separator: ", ") + " and " + last
    }
}
