public import WiberBase

/// A copy of an undelivered match, which ends a watcher's first pass if all matches are deleted.
///
/// A watcher that was told of pending messages waits for one that says "0 pending"
/// (docs/design/subject-index.md#long-searches). To the client, the copy is a message that was on
/// its way when it was deleted.
public struct SpareMatch {
    let sequence: Sequence
    private let time: Timestamp
    private let lamport: UInt64
    private var encoded: [UInt8] = []

    /// Copies a message.
    public init(_ message: Message) {
        sequence = message.sequence
        time = message.time
        lamport = message.lamport
        message.body.encode(into: &encoded)
    }

    var memoryBytes: Int { encoded.count }

    /// Takes the copy once the scan has ended, and sends it if no other message is pending.
    ///
    /// - Precondition: A client can take a message.
    /// - Returns: Whether the copy was sent.
    static func send(
        from dispatcher: inout Dispatcher,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) -> Bool {
        guard dispatcher.backlog?.isComplete == true, let spare = dispatcher.spare.take(),
            pass.unread + dispatcher.progress.heldCount == 0
        else { return false }
        _ = pass.catchUp(&dispatcher)
        let delivery = Delivery(
            count: 1,
            sequence: spare.sequence,
            consumerSequence: dispatcher.progress.marks.delivered.consumer &+ 1,
            time: spare.time,
            pending: 0
        )
        guard let size = spare.send(delivery, from: dispatcher, host) else { return false }
        dispatcher.tracker.updateMarks(.soon) { marks in
            marks.delivered.consumer = delivery.consumerSequence
            marks.delivered.stream = max(marks.delivered.stream, delivery.sequence)
        }
        dispatcher.tracker.raiseFloor()
        pass.didSend(delivery, size: size, wasReserved: false, &dispatcher, host)
        return true
    }

    /// Returns the size of the delivery, or `nil` if it exceeds the limit of the pull request.
    private func send(
        _ delivery: Delivery,
        from dispatcher: borrowing Dispatcher,
        _ host: any DispatchHost
    ) -> Int? {
        let subject = dispatcher.push?.subject ?? dispatcher.pulls.inbox
        let bytesLeft = dispatcher.push == nil ? dispatcher.pulls.bytesLeft : 0
        return encoded.withUnsafeBytes { bytes in
            guard let body = MessageBody.decode(stored: bytes) else { return nil }
            let message = Message(
                sequence: sequence,
                time: time,
                lamport: lamport,
                length: bytes.count,
                body: body
            )
            let notes = DeliveryNotes(isLate: false)
            if bytesLeft > 0, host.size(of: message, delivery, notes: notes) > bytesLeft {
                return nil
            }
            return host.send(message, delivery, notes: notes, to: subject)
        }
    }
}
