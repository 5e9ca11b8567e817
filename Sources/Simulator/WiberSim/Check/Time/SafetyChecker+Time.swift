import WiberBase

/// Runs the time checkers on each committed message.
extension SafetyChecker {
    func checkTimes(of message: Message, _ publish: Publish, leader: Machine?, _ world: World) {
        // A leader that has met no agreeing majority since its start cannot know the time.
        let isConfirmed = leader.map { $0.unconfirmedAt < publish.createdAt } ?? true
        ClockChecker(world: world).checkTimestamp(message.time, of: publish, mayLag: !isConfirmed)
        expiry.committed(message, publish, at: world.now)
        let isTimeSteady = isConfirmed && world.isMajorityRight
        let problem = causality.committed(message, publish, isTimeSteady: isTimeSteady)
        require(problem == nil, "causal order", problem ?? "")
        guard publish.topic == OrderedSubscription.topic else { return }
        require(
            message.body.eventTime?.rawValue == publish.eventTime,
            OrderedSubscription.check,
            "message \(message.sequence) does not have the event time that it was published with"
        )
        eventLog.append(
            EventTimeModel.Row(timestamp: message.time.rawValue, eventTime: publish.eventTime)
        )
    }
}

extension World {
    /// Checks that every event-time subscriber gets all its messages once the topic is quiet.
    func checkOrderedSubscribers() {
        func waiting() -> [String] {
            clients.filter { $0.link != nil && $0.ordered?.isConfirmed == true }.compactMap {
                client in
                client.ordered?.firstMissing(in: checker.eventLog).map { "\(client.name): \($0)" }
            }
        }
        checker.require(
            run(within: Simulation.recoveryTimeout) { waiting().isEmpty },
            OrderedSubscription.check,
            "the topic is quiet, but these clients still wait for a message: \(waiting())"
        )
    }
}
