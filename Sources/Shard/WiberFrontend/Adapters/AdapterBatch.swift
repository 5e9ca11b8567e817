package import WiberBase
import WiberBroker
import WiberReplica
import WiberShardContext
import WiberSubject

/// An atomic batch that an adapter fills and stores within one turn.
///
/// Each message passes the gate as a publish of the client does. Only the topic gets it, because a
/// subscriber could not give a message back if the batch fails.
package struct AdapterBatch {
    /// The reason why a message has not joined the batch.
    package enum Failure: Error {
        case gate(Refusal)
        /// The topic does not capture this subject, which is the one after any mapping.
        case otherTopic([UInt8])
        case storage(ErrorCode, String)
        /// The batch has exceeded the size that a leader accepts.
        case tooLarge
    }

    private let publisher: RoutedClient
    private let topic: GroupID
    private let slot: GroupSlot
    private var envelope: BatchEnvelope = BatchEnvelope(isAtomic: true)

    package init(of publisher: RoutedClient, for topic: GroupID, at slot: GroupSlot) {
        self.publisher = publisher
        self.topic = topic
        self.slot = slot
    }

    /// Adds a message, whose header block must have no status and must ask for no trace.
    package mutating func add(_ message: NATSPublish) throws(Failure) {
        let router: NATSRouter = publisher.router
        let headerBytes: Int = message.headers?.count ?? 0
        publisher.shard.work.charge(bytes: 4 * headerBytes + message.payload.count)
        let failure: Failure?
        do throws(Refusal) {
            failure = try router.gate.admit(message, from: .client(publisher.client)) { admitted in
                guard isCaptured(admitted) else { return .otherTopic(Array(admitted.subject)) }
                return router.intake.add(admitted, to: &envelope, at: slot)
                    .map { .storage($0.code, $0.text) }
            }
        } catch {
            throw .gate(error)
        }
        if let failure { throw failure }
        guard envelope.byteCount <= BatchEnvelope.lengthMax else { throw .tooLarge }
        publisher.didReceive(bytes: headerBytes + message.payload.count)
    }

    /// Sends the batch, which must not be empty, to the topic's leader.
    ///
    /// - Returns: The one number with which its outcome reaches ``ClientCodec/didStore(_:)``.
    package func store() -> Range<UInt64> {
        let number: UInt64 = publisher.router.intake.store(
            envelope,
            at: slot,
            from: publisher.client
        )
        return number..<(number + 1)
    }

    private func isCaptured(_ admitted: Admitted) -> Bool {
        if let sole = admitted.soleTopic { return sole == topic }
        let router: NATSRouter = publisher.router
        return !APIDispatcher.mayTake(admitted.subject)
            && admitted.space.match(admitted.subject).plain.contains {
                if case .topic(let group)? = router.hub[$0]?.target {
                    group == topic
                } else {
                    false
                }
            }
    }
}
