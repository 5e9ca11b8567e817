import WiberBase

/// The simulated clients' use of event times and logical clocks.
extension SimClient {
    // MARK: Publishing

    /// Whether producers pause, so that the leader must write a time entry: 2.5 s of every 8 s.
    func isPausing(_ topic: String, _ world: World) -> Bool {
        world.settings.hasEventTimes && topic == OrderedSubscription.topic
            && world.now % 8_000_000_000 < 2_500_000_000
    }

    /// Draws an event time: mostly a little out of order, sometimes very late or far ahead.
    func eventTime(for topic: String, _ world: World) -> UInt64? {
        guard world.settings.hasEventTimes, topic == OrderedSubscription.topic else { return nil }
        let now = MachineClock.epoch + world.now
        let time: UInt64? =
            switch random.draw(0...19) {
            case 0...1: nil
            case 2: now - random.draw(0...10_000_000_000)
            case 3: now + random.draw(0...1_500_000_000)
            case 4: now + 365 * 86_400_000_000_000
            default: now - random.draw(0...300_000_000)
            }
        // Round, so that some are equal.
        return time.map { $0 - $0 % 10_000_000 }
    }

    /// Draws the values of `Wiber-After` and `Wiber-Lamport`.
    ///
    /// They are those of the last acknowledgement, or sometimes ahead of every node's clocks.
    func causalHeaders(_ world: World) -> LogicalTime {
        var after = world.checker.causality.lastAcknowledged
        guard random.chance(perMille: 100) else { return after }
        after.hlc = Timestamp(MachineClock.epoch + world.now + random.draw(0...450_000_000))
        after.lamport += random.draw(0...100_000)
        return after
    }

    /// The machine at the other end of the connection, while it runs the same process.
    func server(_ world: World) -> Machine? {
        guard case .node(let machineIndex, let epoch, _)? = link?.ends[1],
            world.machines[machineIndex].epoch == epoch
        else { return nil }
        return world.machines[machineIndex]
    }

    /// Records that a publish is about to be sent.
    func noteSent(_ publish: Publish, _ world: World) {
        // Either attempt of a repeated publish may be the one that is stored.
        publish.past =
            publish.past == nil ? server(world).map(world.checker.causality.past) ?? .zero : .zero
        world.history.sent(publish, on: connection)
    }

    // MARK: Subscribing

    /// Keeps an event-time subscription going, and moves it to another node now and then.
    func readInOrder(_ world: World) {
        if link != nil, !isIdle, random.chance(perMille: 100) { disconnect(world) }
        if link == nil {
            if ordered?.canResume != true || random.chance(perMille: 100) {
                ordered = OrderedSubscription(&random, last: UInt64(world.checker.eventLog.count))
            }
            reconnect(world)
            if let request = ordered?.request() { send(request, world) }
        }
        world.after(random.draw(10_000_000...500_000_000)) { [self] in readInOrder($0) }
    }

    func handleOrderedLine(_ line: ArraySlice<UInt8>, _ world: World) {
        guard link != nil else { return }
        if line.starts(with: "ERR ".utf8) { return disconnect(world) }
        let text = String(decoding: line, as: UTF8.self)
        let problem = ordered?.take(text, log: world.checker.eventLog)
        world.checker.require(problem == nil, OrderedSubscription.check, "\(name) \(problem ?? "")")
    }
}
