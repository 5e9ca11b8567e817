import WiberJSON

/// Runs a guide's script, which causes faults, waits for events and attaches captions to them.
///
/// A script never names a node or a time. It takes both from events, and checks each caption
/// against the picture at its event.
package struct GuideScript {
    /// The number of seeds that a story may try.
    ///
    /// A few runs take a turn that the captions do not describe, such as an unplanned split vote.
    static let attemptsMax: UInt64 = 8

    let run: GuideSimulation

    /// Runs a story to its end, and returns its timeline as JSON.
    ///
    /// - Throws: ``GuideError`` if no run matches the captions.
    package static func json(of guide: Guide) throws(GuideError) -> [UInt8] {
        let run = try tell(guide)
        var json = JSONWriter()
        json.object { json in
            run.describe(into: &json)
            run.drain(into: &json)
        }
        return json.bytes
    }

    /// Returns the first run that matches the captions.
    static func tell(_ guide: Guide, from first: UInt64 = 1) throws(GuideError) -> GuideSimulation {
        for seed in first..<first + attemptsMax - 1 {
            if let run = try? tell(guide, seed: seed) { return run }
        }
        return try tell(guide, seed: first + attemptsMax - 1)
    }

    static func tell(_ guide: Guide, seed: UInt64) throws(GuideError) -> GuideSimulation {
        let script = GuideScript(run: try GuideSimulation(guide, seed: seed))
        switch guide {
        case .election: try script.tellElection()
        case .replication: try script.tellReplication()
        case .storage: try script.tellStorage()
        case .topics: try script.tellTopics()
        case .consumers: try script.tellConsumers()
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

    /// Adds the next caption, if its `claim` is true of the picture that the reader sees beside it.
    func say(
        at event: GuideEvent,
        _ heading: String,
        _ text: String,
        rule: GuideRule? = nil,
        claim: (GuidePicture) -> Bool
    ) throws(GuideError) {
        guard claim(event.picture) else {
            throw GuideError("The story stopped: the picture does not show '\(heading)'.")
        }
        guard !run.timeline.events.contains(where: { $0.caption != nil && $0.time >= event.time })
        else { throw GuideError("The story stopped: '\(heading)' came too early.") }
        run.timeline.caption(event, heading, text, rule: rule)
    }

    /// The events of a kind so far, up to and including `end`.
    func events(_ kind: GuideEvent.Kind, until end: GuideEvent) -> [GuideEvent] {
        run.timeline.events.filter { $0.kind == kind && $0.time <= end.time }
    }

    /// Whether the client has had an OK for a message by the time of `event`.
    func isAcknowledged(_ label: String, at event: GuideEvent) -> Bool {
        events(.acknowledged, until: event).contains { $0.labels == [label] }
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
