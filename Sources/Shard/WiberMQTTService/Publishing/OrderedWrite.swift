import WiberBase
import WiberFrontend
import WiberMQTT
import WiberShardContext

/// Stores the messages of a burst in one topic, so that their first copies are in order.
///
/// One batch is on its way at a time, and the leader stores it up to the first message that it refuses.
/// A repetition therefore starts with the oldest message that may be missing.
final class OrderedWrite {
    /// The outcome for one message; `false` as the result gives up the later ones.
    typealias Observer = (IncomingMessage, Result<UInt64, MQTTError>) -> Bool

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

    /// Reports each message to `observer`, with a sequence that is right unless some are duplicates.
    func run(
        _ writer: FencedWriter,
        until deadline: Instant,
        _ observer: @escaping Observer,
        then completion: @escaping () -> Void
    ) {
        guard position < copies.count else { return completion() }
        writer.write(to: topic, until: deadline, nextBatch) { [self] result in
            switch result {
            case .success(let (count, last)):
                for offset in 0..<count {
                    _ = observer(sources[position], .success(last &- UInt64(count - 1 - offset)))
                    position += 1
                }
                batchMax = min(2 * batchMax, Int(ChunkHeader.countMax))
            case .failure(.abandoned(let error)):
                let reason =
                    error == SessionLease.takenOver ? error : MQTTError(.serverBusy, error.text)
                for source in sources[position...] { _ = observer(source, .failure(reason)) }
                position = copies.count
            case .failure(.permanent(let error)): refuse(error, observer)
            case .failure:
                refuse(
                    MQTTError(.implementationSpecific, "The topic has refused the message."),
                    observer
                )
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

    private func refuse(_ error: MQTTError, _ observer: Observer) {
        position = observer(sources[position], .failure(error)) ? position + 1 : copies.count
        batchMax = 1
    }
}
