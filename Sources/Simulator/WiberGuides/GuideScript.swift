import WiberJSON

/// Runs a guide's script, which causes faults, waits for events and attaches captions to them.
///
/// A script never names a node or a time. It takes both from events, so it works with any seed.
package struct GuideScript {
    /// The seed of the stories that readers see.
    package static let defaultSeed: UInt64 = 1

    let run: GuideSimulation

    /// Runs a story to its end, and returns its timeline as JSON.
    ///
    /// - Throws: ``GuideError`` if an event that the script waits for does not happen.
    package static func json(
        of guide: Guide,
        seed: UInt64 = defaultSeed
    ) throws(GuideError) -> [UInt8] {
        let run = try tell(guide, seed: seed)
        var json = JSONWriter()
        json.object { json in
            run.describe(into: &json)
            run.drain(into: &json)
        }
        return json.bytes
    }

    static func tell(_ guide: Guide, seed: UInt64) throws(GuideError) -> GuideSimulation {
        let script = GuideScript(run: try GuideSimulation(guide, seed: seed))
        switch guide {
        case .election: try script.tellElection()
        case .replication: try script.tellReplication()
        case .storage: try script.tellStorage()
        case .topics: try script.tellTopics()
        case .failures: try script.tellFailures()
        case .clocks: try script.tellClocks()
        case .eventTime: try script.tellEventTime()
        }
        return script.run
    }

    /// Finds the first matching event after `earlier`, and runs the cluster until there is one.
    @discardableResult
    func wait(
        for kind: GuideEvent.Kind,
        on nodeIndex: Int? = nil,
        of label: String? = nil,
        after earlier: GuideEvent?,
        where condition: (GuideEvent) -> Bool = { _ in true }
    ) throws(GuideError) -> GuideEvent {
        var found: GuideEvent?
        var searched = 0
        _ = run.run {
            let events = run.timeline.events
            found = events[searched...].first { event in
                event.kind == kind && event.time > earlier?.time ?? -1
                    && (nodeIndex == nil || event.nodeIndex == nodeIndex)
                    && label.map(event.labels.contains) ?? true && condition(event)
            }
            searched = events.count
            return found != nil
        }
        guard let found else {
            throw GuideError(
                "The story stopped: no event '\(kind)' followed '\(earlier?.text ?? "the start")'."
            )
        }
        return found
    }

    func say(at event: GuideEvent, _ heading: String, _ text: String) {
        run.timeline.caption(event, heading, text)
    }

    /// The first event, with the leader and the followers at that time.
    func opening() throws(GuideError) -> (event: GuideEvent, leader: Int, followers: [Int]) {
        let event = try wait(for: .began, after: nil)
        guard let leader = event.nodeIndex else { throw GuideError("The story has no leader.") }
        return (event, leader, run.nodeIndexes.filter { $0 != leader })
    }

    /// Lets the messages in flight arrive, and then performs `action`.
    ///
    /// - Returns: The first event of the given kind after the action.
    @discardableResult
    func cause(
        _ kind: GuideEvent.Kind,
        pause milliseconds: UInt64 = 120,
        _ action: () throws -> Void
    ) throws(GuideError) -> GuideEvent {
        run.advance(milliseconds: milliseconds)
        let before = run.timeline.events.last
        do { try action() } catch { throw GuideError("The story stopped: \(error)") }
        return try wait(for: kind, after: before)
    }

    @discardableResult
    func publish(
        _ label: String,
        id: String? = nil,
        age: UInt64? = nil,
        through nodeIndex: Int?,
        pause milliseconds: UInt64 = 120
    ) throws(GuideError) -> GuideEvent {
        try cause(.published, pause: milliseconds) {
            let request = GuideClient.Request(label: label, id: id, age: age)
            run.publish(request, through: nodeIndex ?? run.leader ?? 0)
        }
    }

    /// Publishes through the leader, and returns the acknowledgement.
    @discardableResult
    func store(_ label: String, id: String? = nil) throws(GuideError) -> GuideEvent {
        try wait(for: .acknowledged, of: label, after: publish(label, id: id, through: nil))
    }

    func name(_ nodeIndex: Int) -> String { GuideNode.name(nodeIndex) }
}
