import WiberBase
import WiberMeta

/// Checks that no order of a standby's commands loses or repeats a message
/// (docs/design/standby.md#failovers).
///
/// Each payload is a number that is published once. A job's result or dead letter has the job's
/// number, so the number stays in some topic while it moves through the queues.
final class FailoverChecker {
    private typealias Topic = FailoverSite.Topic

    private struct Publish {
        let isDelayed: Bool
        /// The identity of the account that has first stored the message.
        var identity: UInt64?
        var isAcknowledged = false
        /// The number of copies in both clusters, without those in mirrors and sources.
        var copyCount = 0
    }

    /// The topics in which a number may occur only once; a job that runs again has two results.
    ///
    /// ``QueueForms`` checks the job queue.
    private static let withoutRepeats: Set = ["orders", "mirror", "merged", "jobs", "dead"]

    let east: FailoverSite
    let west: FailoverSite
    /// The checker of the jobs that move between queues, which only some seeds have.
    let moves: MoveChecker
    /// The checker of the workflows, which only some seeds have.
    let workflows: WorkflowChecker
    /// Whether the operator has accepted topics that need not agree with each other.
    private(set) var isMixed = false
    /// The first message that was published after the operator last accepted such topics.
    private var firstUnmixed = 0
    private(set) var acknowledgedCount = 0
    private var publishes: [Publish] = []
    /// The messages that the primary of each identity must have, with the times of their acknowledgements.
    private var owed: [UInt64: [Int: UInt64]] = [:]
    /// The same for the changes of the job queue.
    private var owedChanges: [UInt64: [QueueAuditor.Change: UInt64]] = [:]
    private var journal: [String] = []

    init(east: World, west: World) {
        self.east = FailoverSite("east", east)
        self.west = FailoverSite("west", west)
        moves = MoveChecker(in: east, hasImports: true)
        let planner = WorkflowPlanner(in: east, seed: east.settings.seed)
        workflows = WorkflowChecker(in: east, planner, hasImports: true)
    }

    var sites: [FailoverSite] { [east, west] }
    private var world: World { east.world }

    func other(than site: FailoverSite) -> FailoverSite { site === east ? west : east }

    /// Adds an event to the trace, and to the text of a later violation.
    func note(_ text: String, at site: FailoverSite) {
        world.trace.record("failover", node: site.name, [("event", text)], world.now)
        journal.append("\(world.now / 1_000_000) ms \(site.name) \(text)")
    }

    func fail(_ text: String) {
        let events = journal.suffix(40).joined(separator: "; ")
        world.checker.now = world.now
        world.checker.require(
            false,
            "failover",
            "\(text). \(east.summary). \(west.summary). Last events: \(events)"
        )
    }

    // MARK: Messages

    func newMessage(isDelayed: Bool) -> Int {
        publishes.append(Publish(isDelayed: isDelayed))
        return publishes.count - 1
    }

    func didAcknowledge(_ number: Int, at site: FailoverSite) {
        acknowledgedCount += 1
        publishes[number].isAcknowledged = true
        guard let identity = publishes[number].identity, !isLost(number) else {
            return fail("\(site.name) acknowledges \(label(number)), which no topic has")
        }
        owed[identity, default: [:]][number] = world.now
    }

    /// Checks a job that a worker has got from the queue.
    func didDeliver(on subject: String, at site: FailoverSite) {
        if JobForm.isReserved(subject.utf8) { fail("a worker of \(site.name) gets \(subject)") }
        guard let queue = site[PlannedQueue.keyed.name], !queue.configuration.isInert,
            let text = queue.forms.repeated
        else { return }
        fail("the queue of \(site.name) delivers while it \(text)")
    }

    func didMake(_ change: QueueAuditor.Change, at site: FailoverSite) {
        owedChanges[site.role.identity, default: [:]][change] = world.now
    }

    func changes(owedBy site: FailoverSite) -> [QueueAuditor.Change] {
        owedChanges[site.role.identity]?.keys.sorted() ?? []
    }

    /// Checks an entry of a topic, when the first node applies it.
    func committed(_ chunk: Chunk, of group: GroupID, in cluster: World) {
        let site = cluster === east.world ? east : west
        guard let topic = site.topics[group] else { return }
        topic.isFenced = chunk.header.isFenced
        if let queue = MoveQueue(rawValue: topic.name) {
            moves.committed(chunk, of: queue, group, in: cluster)
        }
        if topic.name == WorkflowQueue.name {
            topic.applyToQueue(chunk)
            let isImport: Bool = topic.configuration.isInert || topic.awaitsRepair
            workflows.committed(chunk, of: group, isImport: isImport, in: cluster)
        }
        if topic.name == PlannedQueue.keyed.name {
            topic.applyToQueue(chunk)
            if !topic.awaitsRepair, let text = topic.forms.repeated {
                fail("after \(chunk.id), the queue of \(site.name) \(text)")
            }
        }
        chunk.forEachMessage { message in
            // The remnant of a deleted message has no payload.
            if let number = StandbyChecker.job(in: message.body.payload) {
                add(number, at: message.sequence, to: topic, site)
            } else if !message.body.payload.isEmpty {
                topic.unnumbered.insert(message.sequence)
                if !isMixed, let text = site.runs?.add(message.body, to: topic.name) {
                    fail("\(site.name) \(text)")
                }
            }
            return true
        }
        let removals = chunk.removals
        guard !removals.isEmpty || chunk.header.firstSequence > topic.first else { return }
        topic.first = chunk.header.firstSequence
        remove(from: topic, site) { sequence in
            sequence < topic.first || removals.contains { ($0.first..<$0.end).contains(sequence) }
        }
    }

    private func add(_ number: Int, at sequence: Sequence, to topic: Topic, _ site: FailoverSite) {
        var text: String {
            "\(site.name) stores \(label(number)) at sequence \(sequence) of \(topic.name)"
        }
        if publishes[number].identity == nil {
            publishes[number].identity = site.role.identity
            if site.isSealed { fail("\(text), after a switchover has taken its last data") }
        }
        if !mayRepeat(number, in: topic),
            let earlier = topic.live.first(where: { $0.value == number })
        {
            fail("\(text), and already has it at sequence \(earlier.key)")
        }
        topic.live[sequence] = number
        if !topic.isDerived { publishes[number].copyCount += 1 }
        if topic.configuration.isInert {
            world.statistics.regions.copies += 1
        } else if topic.name == "dead" {
            world.statistics.deadLetters += 1
        }
    }

    private func mayRepeat(_ number: Int, in topic: Topic) -> Bool {
        guard Self.withoutRepeats.contains(topic.name) else { return true }
        if topic.isDerived { return isMixed }
        // Mixing repeats only the earlier messages that move from one topic to another.
        let hasMoved = publishes[number].isDelayed || topic.name == "dead"
        return hasMoved && number < firstUnmixed
    }

    private func remove(from topic: Topic, _ site: FailoverSite, where isGone: (Sequence) -> Bool) {
        topic.unnumbered = topic.unnumbered.filter { !isGone($0) }
        for sequence in topic.live.keys.filter(isGone).sorted() {
            guard let number = topic.live.removeValue(forKey: sequence), !topic.isDerived else {
                continue
            }
            publishes[number].copyCount -= 1
            guard isLost(number) else { continue }
            fail(
                "\(site.name) deletes the last copy of \(label(number)), at sequence \(sequence) of \(topic.name)"
            )
        }
    }

    private func isLost(_ number: Int) -> Bool {
        let publish = publishes[number]
        return publish.isAcknowledged && publish.copyCount == 0
    }

    private func label(_ number: Int) -> String {
        "\(publishes[number].isDelayed ? "delayed " : "")message \(number)"
    }

    // MARK: Metadata

    /// Checks the metadata after an entry, when the first node applies it.
    func committed(_ state: MetaState, in cluster: World) {
        let site = cluster === east.world ? east : west
        let old = site.role
        let oldText = site.roleText
        let hadFrozen = site.topics.values.contains(where: \.configuration.isFrozen)
        let wasComplete = site.isComplete
        site.role = state.role(of: StandbyChecker.account)
        site.isStarted = state.supervisor(of: StandbyChecker.account) != nil
        if site.role.isFollowing { site.runs = nil }
        if site.roleText != oldText { note("is \(site.roleText)", at: site) }
        for record in state.topics(of: StandbyChecker.account) { update(record, site) }
        for group in site.topics.keys.sorted() where state.topic(group) == nil {
            guard let topic = site.topics.removeValue(forKey: group) else { continue }
            note("deletes \(topic.name) with \(topic.live.count) messages", at: site)
            remove(from: topic, site) { _ in true }
        }
        if let active = site.sortedTopics.first(where: { !$0.configuration.isInert }) {
            if site.role.isDemoted { fail("\(site.name) is closed, but \(active.name) is active") }
            if site.role.isFollowing { allowMixing("follows with topics of its own", site) }
        }
        if old.state != .promoting, site.role.state == .promoting {
            if old.isFollowing, site.role.isPlanned ? hadFrozen : !wasComplete {
                allowMixing("is incomplete", site)
            }
            beginPromotion(of: site, from: old)
        }
        if old.state == .promoting, site.role.state == .primary { finishPromotion(of: site) }
        if site.role.state != .promoting { moves.endFork(in: cluster) }
        if old.state == .cancelling, site.role.state == .standby {
            world.statistics.regions.undoneSwitchovers += 1
        }
        if site.role.state == .primary { site.isSealed = false }
        guard old.followed != site.role.followed else { return }
        site.withdrawClaim()
        if old.isFollowing, !site.topics.isEmpty { allowMixing("leaves its primary", site) }
    }

    private func update(_ record: TopicRecord, _ site: FailoverSite) {
        let new = record.configuration
        let topic = site.topics[record.group] ?? Topic(new)
        let old = topic.configuration
        site.topics[record.group] = topic
        topic.configuration = new
        if old.name != new.name {
            let end = new.successor?.fork.end ?? .zero
            note("saves \(new.name), shared before \(end)", at: site)
            site.withdrawClaim()
        }
        if old.isFrozen, new.isSupervised {
            note("continues \(new.name)", at: site)
            world.statistics.regions.continuedTopics += 1
        }
        guard old.saved?.count == 0, let count = new.saved?.count, count > 0 else { return }
        world.statistics.regions.savedTopics += 1
        // A promotion counts at once, while shared messages may still be being deleted.
        let isExact = site.role.isFollowing && !isMixed
        let present = topic.live.count + topic.unnumbered.count
        if isExact ? count != present : count < present {
            fail(
                "\(site.name) reports \(count) messages in \(new.name), which has \(present)"
            )
        }
    }

    private func allowMixing(_ reason: String, _ site: FailoverSite) {
        if !isMixed { note("\(reason), so the topics may disagree from now on", at: site) }
        isMixed = true
        firstUnmixed = publishes.count
        moves.forgetJobs()
    }

    // MARK: Promotions

    private func beginPromotion(of site: FailoverSite, from old: AccountRole) {
        site.promisedRuns = RunHistory()
        guard old.isFollowing else {
            site.promisedChanges = owedChanges[old.identity] ?? [:]
            site.promised = owed[old.identity] ?? [:]
            return moves.beginFork(in: site.world)
        }
        let primary = other(than: site)
        var claim = site.claim ?? 0
        if site.role.isPlanned, primary.role.isClosed(for: old) {
            claim = .max
            primary.isSealed = true
            site.promisedRuns = primary.runs ?? RunHistory()
            for topic in primary.sortedTopics {
                if !topic.isFenced {
                    fail("\(site.name) ends a switchover while \(topic.name) has no fence")
                }
                guard let text = topic.firstMissing(in: site[topic.name]) else { continue }
                fail("\(site.name) ends a switchover with \(text) in \(primary.name)")
            }
        } else if site.role.isPlanned, !primary.wasForced {
            fail("\(site.name) ends a switchover for which \(primary.name) is not closed")
        } else {
            note("has claimed to be complete until \(claim / 1_000_000) ms", at: site)
        }
        if claim == .max {
            moves.beginSwitchover(to: site.world)
            workflows.beginSwitchover(from: primary.world, to: site.world)
        } else {
            moves.beginFork(in: site.world)
        }
        site.promised = (owed[old.followed] ?? [:]).filter { $0.value < claim }
        site.promisedChanges = (owedChanges[old.followed] ?? [:]).filter { $0.value < claim }
    }

    private func finishPromotion(of site: FailoverSite) {
        if site.role.isPlanned {
            world.statistics.regions.switchovers += 1
        } else {
            world.statistics.regions.promotions += 1
        }
        if site.role.skippedCount > 0 { allowMixing("has skipped topics", site) }
        owed[site.role.identity] = site.promised
        owedChanges[site.role.identity] = site.promisedChanges
        site.runs = site.promisedRuns
        if let text = firstOwed(by: site) { fail("after its promotion, \(text)") }
    }

    private func firstOwed(by site: FailoverSite) -> String? {
        let present = site.messages
        let missing = (owed[site.role.identity] ?? [:]).filter {
            $0.key >= firstUnmixed && !present.contains($0.key)
        }
        return missing.min { $0.key < $1.key }.map {
            "\(site.name) lacks \(label($0.key)), which was acknowledged at \($0.value / 1_000_000) ms"
        }
    }

    // MARK: The end of a run

    /// Describes the first thing that the clusters have yet to do once the clients have stopped.
    func unfinished(primary: FailoverSite) -> String? {
        let standby = other(than: primary)
        for topic in primary.sortedTopics {
            guard let copy = standby[topic.name] else { return "the standby lacks \(topic.name)" }
            if let text = topic.firstMissing(in: copy) { return "the standby has \(text)" }
            if let text = copy.firstMissing(in: topic) { return "the primary has \(text)" }
        }
        guard !isMixed else { return firstOwed(by: primary) }
        if let text = primary.runs?.missing { return text }
        for topic in ["DELAYED_orders", "jobs", "keyed"].compactMap({ primary[$0] }) {
            let unfinished = topic.live.filter { topic.forms.form(of: $0.key) != .dead }
            if let number = unfinished.values.min() {
                return "\(label(number)) stays in \(topic.name)"
            }
        }
        for topic in sites.flatMap(\.sortedTopics) where topic.configuration.saved?.count == 0 {
            return "\(topic.name) is never counted"
        }
        guard let orders = primary["orders"], let mirror = primary["mirror"],
            let merged = primary["merged"]
        else { return "the primary lacks a topic" }
        if let text = orders.firstMissing(in: mirror) { return "mirror has \(text)" }
        if let text = mirror.firstMissing(in: orders) { return "orders has \(text)" }
        let originals = Set(orders.live.values)
        guard let number = originals.symmetricDifference(merged.live.values).min() else {
            return firstOwed(by: primary)
        }
        return
            "merged \(originals.contains(number) ? "lacks" : "has") \(label(number)), unlike orders"
    }
}
