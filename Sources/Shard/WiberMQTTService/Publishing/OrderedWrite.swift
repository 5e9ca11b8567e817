import WiberBase
import WiberBroker
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// Stores the messages of a burst in one topic, so that their first copies are in order.
///
/// One batch is on its way at a time, and the leader stores it up to the first message that it refuses.
/// A repetition therefore starts with the oldest message that may be missing.
final class OrderedWrite {
    /// The result for one message.
    enum Outcome {
        /// The sequence is right unless some messages of the batch are duplicates.
        ///
        /// It is 0 for a late reading, which the leader has skipped.
        case stored(sequence: UInt64, isWanted: Bool)
        /// The leader would take the message, apart from its condition.
        case conflict
        case failed(MQTTError)
    }

    /// Takes the outcome for one message, and returns `false` to give up the later ones.
    typealias Observer = (IncomingMessage, Outcome) -> Bool

    let topic: GroupID?
    private var sources: [IncomingMessage] = []
    private var copies: [MQTTStore.Message] = []
    private var position = 0
    /// The most messages in the next batch, which is low after a refusal, because others may follow.
    private var batchMax = Int(ChunkHeader.countMax)

    init(to topic: GroupID?) { self.topic = topic }

    func add(_ copy: MQTTStore.Message, of source: IncomingMessage) {
        sources.append(source)
        copies.append(copy)
    }

    /// Reports each message to `observer`.
    func run(
        _ writer: FencedWriter,
        until deadline: Instant,
        _ observer: @escaping Observer,
        then completion: @escaping () -> Void
    ) {
        guard position < copies.count else { return completion() }
        writer.write(to: topic, until: deadline, nextBatch) { [self] result in
            switch result {
            case .success(let stored):
                for offset in 0..<stored.count {
                    let last: UInt64 = stored.last.rawValue
                    let sequence: UInt64 = last - min(last, UInt64(stored.count - 1 - offset))
                    let isWanted: Bool = !stored.unwanted.contains(offset)
                    _ = observer(sources[position], .stored(sequence: sequence, isWanted: isWanted))
                    position += 1
                }
                batchMax = min(2 * batchMax, Int(ChunkHeader.countMax))
            case .failure(.abandoned(let error)):
                let reason =
                    error == SessionLease.takenOver ? error : MQTTError(.serverBusy, error.text)
                for source in sources[position...] { _ = observer(source, .failed(reason)) }
                position = copies.count
            case .failure(.permanent(let error)): refuse(.failed(error), observer)
            case .failure(.conflict): refuse(.conflict, observer)
            case .failure:
                let error = MQTTError(.implementationSpecific, "The topic has refused the message.")
                refuse(.failed(error), observer)
            }
            guard position < copies.count else { return completion() }
            writer.store.context.steps.add(for: writer.store.inbox.account) {
                self.run(writer, until: deadline, observer, then: completion)
            }
        }
    }

    private func nextBatch(isRepetition: Bool) -> ArraySlice<MQTTStore.Message> {
        if Mutant.burstRepeatedOutOfOrder.isOn, isRepetition {
            add(copies.remove(at: position), of: sources.remove(at: position))
        }
        return copies[position...].prefix(batchMax)
    }

    private func refuse(_ outcome: Outcome, _ observer: Observer) {
        position = observer(sources[position], outcome) ? position + 1 : copies.count
        batchMax = 1
    }
}
