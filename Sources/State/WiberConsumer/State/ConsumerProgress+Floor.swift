import WiberBase

extension ConsumerProgress {
    /// Moves the ack floor up to the first open or waiting message.
    mutating func raiseFloor(isInTurns: Bool) {
        guard let first = firstUnfinished else {
            marks.ackFloor = marks.delivered
            return
        }
        let stream = min(first.previous, marks.delivered.stream)
        marks.ackFloor.stream = max(marks.ackFloor.stream, stream)
        guard retryTable.isEmpty else { return }  // It has no consumer sequences.
        if open.deliveredCount == 0 {
            marks.ackFloor.consumer = marks.delivered.consumer
        } else if marks.watermark == .zero, !isInTurns, let number = open.first?.firstDelivery,
            number > 0
        {
            // In event-time order or in turns, the lowest sequence need not be the earliest delivery.
            marks.ackFloor.consumer = max(marks.ackFloor.consumer, number - 1)
        }
    }
}
