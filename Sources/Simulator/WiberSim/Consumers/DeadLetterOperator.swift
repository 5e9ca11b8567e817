import WiberBase
import WiberJetStream

/// A simulated client that creates the dead-letter topic late, and sometimes makes it refuse copies.
final class DeadLetterOperator {
    private let session: NATSSession
    private var random: RandomSource
    private var isCreated = false
    /// The number of confirmed requests that have opened the topic after the last fault.
    private var openCount = 0

    init(seed: UInt64) {
        random = RandomSource(seed: seed)
        session = NATSSession(name: "operator", seed: random.next())
    }

    /// Schedules the next action, until the topic takes all copies for good.
    func live(_ world: World) {
        guard openCount < 2 else { return session.disconnect(world) }
        let pauseMax: UInt64 = world.areFaultsOver ? 500_000_000 : 4_000_000_000
        world.after(random.draw(200_000_000...pauseMax)) { [self] world in
            if session.isOpen { configure(world) } else { session.connect(world) }
            live(world)
        }
    }

    private func configure(_ world: World) {
        let (name, isLast) = (DeadLetterChecker.topic, world.areFaultsOver)
        let sizeMax = isCreated && !isLast && random.chance(perMille: 300) ? 1 : -1
        let settings =
            #"{"name":"\#(name)","num_replicas":\#(world.settings.nodes == 1 ? 1 : 3),"#
            + #""duplicate_window":\#(DeadLetterChecker.window),"max_msg_size":\#(sizeMax)}"#
        let subject = "$JS.API.STREAM.\(isCreated ? "UPDATE" : "CREATE").\(name)"
        session.request(subject, Array(settings.utf8), world) { [unowned self] reply, _ in
            guard reply.status == nil, APIError(response: reply.payload) == nil else { return }
            isCreated = true
            if isLast { openCount += 1 }
        }
    }
}
