import WiberBase
import WiberConsumer

/// Takes the dead messages from one consumer, once their deaths are committed.
protocol DeathHandler: Routine {
    /// Takes over new dead messages, after a run of the consumer.
    func add(_ sequences: [Sequence])
    /// Adds the reason why dead messages are waiting, if one is known.
    func explain(_ info: inout ConsumerInfo)
}
