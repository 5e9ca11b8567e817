package import WiberAppProtocol
package import WiberBase

/// The parameters of a message that determine its place in the queue.
package struct SendOptions: Sendable {
    let group: [UInt8]?
    let deduplicationID: [UInt8]?
    /// The message's own delay in seconds.
    let delay: UInt64?

    init(_ entry: Record) throws(Problem) {
        deduplicationID = entry.bytes("MessageDeduplicationId")
        if let deduplicationID {
            try MessageGroup.check(deduplicationID, of: "MessageDeduplicationId")
        }
        delay = try entry.number("DelaySeconds", in: QueueAttribute.delayRange)
        group = entry.bytes("MessageGroupId")
        if let group { try MessageGroup.check(group, of: "MessageGroupId") }
    }

    /// Refuses a whole batch for a FIFO queue if the options of any entry do not fit.
    ///
    /// Such a mistake is in the sender's program. With the status 200, the SDK would not raise it,
    /// and the group would get a gap.
    package static func check(_ batch: Batch, for queue: JobQueue) throws(Problem) {
        guard queue.isFIFO, !batch.isSingle else { return }
        for entry in batch.entries {
            do { try SendOptions(entry).check(for: queue) } catch {
                let id = (entry.bytes("Id") ?? [])[...].shown
                throw .invalid("The batch is not stored, because of entry \(id). \(error.detail)")
            }
        }
    }

    /// Refuses the options that do not fit a queue of this kind.
    func check(for queue: JobQueue) throws(Problem) {
        guard queue.isFIFO else {
            guard deduplicationID != nil else { return }
            throw .invalid("Only a FIFO queue takes a MessageDeduplicationId. Leave it out.")
        }
        guard group != nil else {
            throw Problem(.missingParameter, "A message for a FIFO queue needs a MessageGroupId.")
        }
        guard delay ?? 0 == 0 else {
            throw .invalid(
                "A message for a FIFO queue cannot have DelaySeconds, because later ones would"
                    + " overtake it. Set the queue's DelaySeconds instead."
            )
        }
        guard deduplicationID != nil || queue.deduplicatesContent else {
            throw .invalid(
                "A message for a FIFO queue needs a MessageDeduplicationId. Add one, or turn on"
                    + " the queue's ContentBasedDeduplication."
            )
        }
    }
}
