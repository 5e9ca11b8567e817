import WiberBase
import WiberTopic
import WiberWire

/// Single messages by sequence or by subject, confirmed by the leader and served from this node's own
/// log (docs/invariants.md, "Linearizable reads").
///
/// Each is answered exactly once: by what is found, or by the sweep after ``messageWait``.
extension ShardCore {
    /// The most messages that are being looked for here at a time.
    static let messageReadsMax = 64
    /// How long it may take to find one: a leader, the topic's subjects, the disk and its repair.
    private static let messageWait = Instant.Span.seconds(10)

    func beginMessageRead(_ token: UInt64, _ name: String, _ query: MessageQuery) {
        guard let slot = slotOfName[Array(name.utf8)] else {
            let text = "Topic '\(name)' does not exist. Run `wiber topic ls` to list the topics."
            return emit(.adminDone(token, .missing(text)))
        }
        if let text = query.refusal { return refuse(token, text) }
        guard messageReads.count < Self.messageReadsMax else {
            let text =
                "This node already has \(messageReads.count) message lookups in progress."
                + " Try again in a moment, or use another node."
            return emit(.adminDone(token, .busy(text)))
        }
        guard !groups[slot].relaysReads else {
            return emit(.adminDone(token, elsewhere(slot) ?? .late(unreadableText(slot))))
        }
        let id = self.token()
        messageReads[id] = MessageRead(
            command: token,
            group: groups[slot].id,
            query: query,
            deadline: time.now + Self.messageWait
        )
        counters.messageReads += 1
        requestRead(groups[slot].id, .message(id))
    }

    /// What was committed when the message was asked for is applied here.
    func startMessageRead(_ id: UInt64, _ index: LogIndex) {
        messageReads[id]?.index = index
        continueMessageRead(id)
        // What the index lacks is read at once.
        if messageReads[id]?.query.subject != nil { nextSweep = time.now }
    }

    /// Looks for the message, unless something is still missing for that.
    private func continueMessageRead(_ id: UInt64) {
        guard let read = messageReads[id], read.reading == nil, let slot = slot(for: read) else {
            return
        }
        if case .at(let sequence) = read.query, mayBeArchived(sequence, slot) {
            messageReads[id]?.reading = sequence
            guard readArchive(sequence, slot, for: .message(id)) else {
                return endMessageRead(id, .busy(Self.archiveBusy))
            }
            return
        }
        if case .since(let start) = read.query { return continueRead(id, since: start, slot) }
        switch find(read.query, slot) {
        case .notYet: break
        case .nothing(let outcome): endMessageRead(id, outcome)
        case .at(let sequence):
            switch place(of: sequence, slot, byteBudget: 1) {
            case .chunk(let chunk): deliver(id, sequence, [chunk], slot)
            case .plan(let plan):
                messageReads[id]?.reading = sequence
                startRead(plan, for: .message(id))
            case .gap, .end: endMessageRead(id, .late(Self.messageUnread))
            }
        }
    }

    /// The message was read from disk; it may have gone meanwhile, or there may be a newer one.
    func finishMessageRead(_ id: UInt64, _ chunks: [Chunk]) {
        guard let read = messageReads[id], let sequence = read.reading else { return }
        if case .since(let start) = read.query { return finishRead(id, since: start, chunks) }
        messageReads[id]?.reading = nil
        guard let slot = slot(for: read), case .at(sequence) = find(read.query, slot) else {
            return continueMessageRead(id)
        }
        deliver(id, sequence, chunks, slot)
    }

    /// The disk could not be read.
    func messageReadFailed(_ id: UInt64) { finishMessageRead(id, []) }

    func deliver(_ id: UInt64, _ sequence: Sequence, _ chunks: [Chunk], _ slot: Int) {
        let own = groups[slot].configuration.ownSubject ?? groups[slot].configuration.name
        var json: [UInt8]?
        for chunk in chunks {
            chunk.forEachMessage(from: sequence) { message in
                guard message.sequence == sequence else { return false }
                var writer = JSONWriter()
                writer.object(message, subject: own)
                json = writer.bytes
                return false
            }
        }
        endMessageRead(id, json.map { .message($0) } ?? .late(Self.messageUnread))
    }

    // MARK: Ends

    func endMessageRead(_ id: UInt64, _ outcome: AdminOutcome) {
        guard let read = messageReads.removeValue(forKey: id) else { return }
        emit(.adminDone(read.command, outcome))
    }

    /// The topic's place has no leader that confirms the read.
    func expireMessageRead(_ id: UInt64, _ slot: Int) {
        endMessageRead(id, .late(unreadableText(slot)))
    }

    /// Ends what is asked of a topic that is here no more.
    func endMessageReads(of group: GroupID, _ outcome: AdminOutcome) {
        for id in messageReads.keys.sorted() where messageReads[id]?.group == group {
            endMessageRead(id, outcome)
        }
    }

    /// Goes on with what waits for the topic's subjects, and ends what takes too long.
    func sweepMessageReads() {
        for id in messageReads.keys.sorted() {
            continueMessageRead(id)
            guard let read = messageReads[id], read.deadline <= time.now else { continue }
            endMessageRead(id, .late(lateText(read)))
        }
    }

    private func lateText(_ read: MessageRead) -> String {
        if read.reading != nil { return Self.messageUnread }
        guard let slot = slot(for: read) else {
            return
                "This node's replica of the topic is behind or being repaired. Use another node."
        }
        return
            "The subject index of topic \(groups[slot].configuration.name) is still loading."
            + " Try again in a moment."
    }

    /// This node holds the topic no more.
    func handMessageReadsOver(_ slot: Int) {
        let outcome = elsewhere(slot) ?? .late(unreadableText(slot))
        endMessageReads(of: groups[slot].id, outcome)
    }

    /// Why a read finds no leader, for people.
    func unreadableText(_ slot: Int) -> String { leaderlessText(slot) }

    static let messageUnread =
        "This node could not read the message from disk or repair it in time. Use another"
        + " node, and run `wiber data check` on this one."
}
