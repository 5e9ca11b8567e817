import WiberBase
import WiberTime
import WiberTopic
import WiberWire

/// `MSG` lines: each subscription is a place in a topic's committed log that moves forward.
extension ShardCore {
    func subscribe(_ connection: ConnectionID, _ slot: Int, _ options: SubscribeOptions) {
        // The client may have gone while its topic was made.
        guard sessions[connection] != nil else { return }
        let group = groups[slot]
        let from = options.order?.cursor?.start ?? options.from
        // This replica may be far behind what the leader has told of.
        let end = max(group.topic.appliedNextSequence, group.report?.next ?? .zero)
        let start = from.map { max($0, group.topic.firstSequence) } ?? end
        let reader = options.order.map { order in
            let cursor = order.cursor ?? ReorderCursor(start: start)
            return OrderedReader(order, at: cursor, memory: clock.reorderMemory)
        }
        withOut(of: connection) { out in
            reader?.update { $0.writeCursor(topic: group.nameBytes, unread: start, into: &out) }
        }
        let subscription = Session.Subscription(
            group: group.id,
            id: token(),
            format: options.format,
            reader: reader,
            next: start
        )
        sessions[connection]?.subscriptions.removeAll { $0.group == group.id }
        sessions[connection]?.subscriptions.append(subscription)
        if !group.subscribers.contains(connection) { groups[slot].subscribers.append(connection) }
        markDirty(slot)
    }

    /// - Returns: whether there was a subscription.
    func unsubscribe(_ connection: ConnectionID, _ slot: Int) -> Bool {
        let id = groups[slot].id
        let had = sessions[connection]?.subscriptions.contains { $0.group == id } ?? false
        sessions[connection]?.subscriptions.removeAll { $0.group == id }
        groups[slot].subscribers.removeAll { $0 == connection }
        return had
    }

    /// Sends what is committed to everyone who follows the group.
    func deliver(_ slot: Int) {
        guard !groups[slot].subscribers.isEmpty else { return }
        let subscribers = groups[slot].subscribers
        for (place, connection) in subscribers.enumerated() {
            guard place == 0 || !clientMemory.throttlesDelivery else {
                // The remaining subscribers come first in the next turn.
                groups[slot].subscribers = Array(subscribers[place...] + subscribers[..<place])
                return markDirty(slot)
            }
            deliver(slot, to: connection)
        }
    }

    private func deliver(_ slot: Int, to connection: ConnectionID) {
        let id = groups[slot].id
        guard let session = sessions[connection], session.unwritableSince == nil,
            let place = session.subscriptions.firstIndex(where: { $0.group == id })
        else { return }
        let subscription = session.subscriptions[place]
        var next = subscription.next
        defer { if let reader = subscription.reader { endBatch(reader, next, slot, connection) } }
        guard subscription.readToken == nil, next < groups[slot].topic.appliedNextSequence else {
            return
        }
        var budget = limits.deliveryBytesPerTurn
        var isWaiting = false
        let end = groups[slot].topic.appliedNextSequence
        while budget > 0 {
            next = askTopic(slot) { $0.firstKept(from: next) }
            guard next < end else { break }
            switch self.place(of: next, slot) {
            case .chunk(let chunk):
                budget -= write(chunk, for: subscription, to: connection, slot, &next)
            case .plan(let plan):
                budget = 0
                // One at a time: what is read goes out, whether the client takes it or not.
                isWaiting = session.readToken.map { reads[$0] != nil } ?? false
                guard !isWaiting else { continue }
                let token = startRead(plan, for: .delivery(connection, subscription.id))
                sessions[connection]?.subscriptions[place].readToken = token
                sessions[connection]?.readToken = token
            case .gap(let sequence): next = max(sequence, next.next)
            case .end: budget = 0
            }
        }
        sessions[connection]?.subscriptions[place].next = next
        touch(connection)
        if next < end, !isWaiting, sessions[connection]?.subscriptions[place].readToken == nil {
            markDirty(slot)
        }
    }

    /// Releases what a time entry has made due, and tells the client where it could resume.
    private func endBatch(
        _ reader: OrderedReader,
        _ unread: Sequence,
        _ slot: Int,
        _ connection: ConnectionID
    ) {
        let end = groups[slot].topic.committed
        withOut(of: connection) { out in
            reader.update { delivery in
                if unread >= end.nextSequence {
                    delivery.advance(to: end.lastTime, unread: unread, into: &out)
                }
                delivery.writeCursor(topic: groups[slot].nameBytes, unread: unread, into: &out)
            }
        }
        touch(connection)
    }

    /// A read from disk has ended: the next one of what the connection follows has its turn.
    func deliveryReadEnded(_ connection: ConnectionID) {
        // Who has no room goes on with all of it once there is some.
        guard let session = sessions[connection], session.unwritableSince == nil else { return }
        let subscriptions = session.subscriptions
        for subscription in subscriptions {
            guard subscription.readToken == nil, let slot = slotOfGroup[subscription.group],
                subscription.next < groups[slot].topic.appliedNextSequence
            else { continue }
            deliver(slot, to: connection)
            if let token = sessions[connection]?.readToken, reads[token] != nil { return }
        }
    }

    /// What was read for has its next turn after all others, also if the connection has no room meanwhile.
    func putBehindOthers(_ place: Int, of connection: ConnectionID) {
        if let served = sessions[connection]?.subscriptions.remove(at: place) {
            sessions[connection]?.subscriptions.append(served)
        }
    }

    /// Writes the part of a chunk from `next` on; returns the bytes.
    private func write(
        _ chunk: Chunk,
        for subscription: Session.Subscription,
        to connection: ConnectionID,
        _ slot: Int,
        _ next: inout Sequence
    ) -> Int {
        let start = next
        let name = groups[slot].nameBytes
        let subject = groups[slot].configuration.ownSubject ?? groups[slot].configuration.name
        let contents = groups[slot].topic.contents
        let (format, reader) = (subscription.format, subscription.reader)
        func line(_ message: Message, _ isLate: Bool?, _ out: inout [UInt8]) {
            switch format {
            case .text:
                if isLate == true { LineWriter.late(topic: name, message.sequence, into: &out) }
                LineWriter.message(topic: name, message, into: &out)
            case .json:
                LineWriter.jsonMessage(
                    topic: name,
                    subject: subject,
                    message,
                    isLate: isLate,
                    into: &out
                )
            }
        }
        var written = 0
        var delivered: UInt64 = 0
        var reached = next
        func forEachMessage(_ visit: (Message) -> Void) {
            chunk.forEachMessage(from: start) { message in
                guard !contents.isRemoved(message.sequence) else { return true }
                visit(message)
                reached = message.sequence.next
                delivered += 1
                return true
            }
        }
        withOut(of: connection) { out in
            let before = out.count
            if let reader {
                reader.update { delivery in
                    forEachMessage { message in
                        delivery.add(message, into: &out) { line(message, $0, &$1) }
                    }
                }
            } else {
                forEachMessage { line($0, nil, &out) }
            }
            written = out.count - before
        }
        counters.delivered += delivered
        clientMemory.deliveredBytes += written
        if sessions[connection]?.isRelayed == true { counters.relayedDeliveries += delivered }
        next = max(reached, chunk.header.nextSequence, next.next)
        guard reader != nil else { return max(1, written) }
        if clock.reorderMemory.byteCount > limits.reorderBytes {
            dropOrderedSubscriber(connection)
        }
        return max(chunk.bytes.count, written)  // Holding a message is work too.
    }

    private func dropOrderedSubscriber(_ connection: ConnectionID) {
        guard let session = sessions[connection], session.unwritableSince == nil else { return }
        session.unwritableSince = time.now  // Nothing more is delivered until it is closed.
        trace(
            .warning,
            "event-time subscriber disconnected: out of memory",
            [("client", session.address)]
        )
        emit(.close(connection, reason: "event-time subscriptions hold too much memory"))
    }

    /// Lends a session's output buffer without copying it.
    func withOut(of connection: ConnectionID, _ body: (inout [UInt8]) -> Void) {
        guard let session = sessions[connection] else { return }
        var out = session.out
        session.out = []
        body(&out)
        session.out = out
    }

    /// Where a connection's subscription is; `nil` once it has ended, or its topic is followed anew.
    func subscription(_ id: UInt64, of connection: ConnectionID) -> Int? {
        sessions[connection]?.subscriptions.firstIndex { $0.id == id }
    }

    func continueDelivery(_ connection: ConnectionID, _ subscription: UInt64, _ chunks: [Chunk]) {
        guard let place = self.subscription(subscription, of: connection),
            let current = sessions[connection]?.subscriptions[place],
            let slot = slotOfGroup[current.group]
        else { return deliveryReadEnded(connection) }
        var next = current.next
        sessions[connection]?.subscriptions[place].readToken = nil
        let before = next
        for chunk in chunks where chunk.header.nextSequence > next {
            guard chunk.header.count > 0 else { continue }
            _ = write(chunk, for: current, to: connection, slot, &next)
        }
        guard next > before else {
            return emit(.close(connection, reason: "cannot read a message from disk"))
        }
        sessions[connection]?.subscriptions[place].next = next
        putBehindOthers(place, of: connection)
        touch(connection)
        markDirty(slot)
        deliveryReadEnded(connection)
    }
}
