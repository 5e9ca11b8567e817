import WiberBackup
import WiberBase
import WiberLog
import WiberTopic
import WiberWire

/// Reads of what has left a topic by its limits, from the archive of the node that serves them.
extension ShardCore {
    /// Whether a message that has left the topic from the front may be in the archive.
    func mayBeArchived(_ sequence: Sequence, _ slot: Int) -> Bool {
        configuration.hasArchive && groups[slot].configuration.isArchived && sequence > .zero
            && sequence < groups[slot].topic.firstSequence
    }

    /// Asks the archive; `false` if too much is under way.
    func readArchive(_ sequence: Sequence, _ slot: Int, for purpose: Archiving.Read.Purpose) -> Bool
    {
        guard archiving.readsUnderWay < limits.archiveReads else { return false }
        let token = self.token()
        archiving.readsUnderWay += 1
        counters.archiveReads += 1
        archiving.reads[token] = Archiving.Read(
            purpose: purpose,
            deadline: time.now + limits.archiveReadWait
        )
        let job = ArchiveJob.read(
            folder: archiveFolder(slot),
            groups[slot].id,
            from: sequence,
            before: groups[slot].topic.firstSequence
        )
        emit(.runArchive(token: token, job))
        return true
    }

    func archiveRead(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        archiving.readsUnderWay -= min(archiving.readsUnderWay, 1)
        guard let read = archiving.reads.removeValue(forKey: token) else { return }
        switch result {
        case .success(.messages(let messages, let through)):
            finishArchiveRead(read.purpose, messages, through: through)
        case .success: finishArchiveRead(read.purpose, [], through: nil)
        case .failure(let error):
            trace(.warning, "archive read failed", [("why", "\(error)")])
            failArchiveRead(read.purpose, "\(error)")
        }
    }

    func expireArchiveReads() {
        for token in archiving.reads.keys.sorted() {
            guard let read = archiving.reads[token], read.deadline <= time.now else { continue }
            archiving.reads[token] = nil
            failArchiveRead(read.purpose, Self.archiveSilent)
        }
    }

    private static let archiveSilent =
        "The archive is not responding. Check that this node can reach it, or use another node."
    static let archiveBusy =
        "Too many archive reads are in progress on this node. Try again in a moment."

    func failArchiveRead(_ purpose: Archiving.Read.Purpose, _ text: String) {
        counters.archiveReadFailures += 1
        switch purpose {
        case .history(let id):
            guard let job = histories.removeValue(forKey: id) else { return }
            fail(job.connection, job.slot, .storage, text)
        case .message(let id): endMessageRead(id, .late(text))
        }
    }

    /// `through`: up to where there is nothing else; `nil`: the archive has nothing from there on.
    private func finishArchiveRead(
        _ purpose: Archiving.Read.Purpose,
        _ messages: [ImportedMessage],
        through: Sequence?
    ) {
        switch purpose {
        case .history(let id): continueHistory(id, messages, through: through)
        case .message(let id): finishArchivedMessage(id, messages)
        }
    }

    private func continueHistory(
        _ id: UInt64,
        _ messages: [ImportedMessage],
        through: Sequence?
    ) {
        guard var job = histories[id] else { return }
        for message in messages where message.sequence >= job.next && job.left > 0 {
            guard let writer = job.writer,
                writer.byteCount + message.body.count <= limits.historyBytes || writer.count == 0
            else {
                job.end = min(job.end, message.sequence)
                break
            }
            message.withMessage { job.writer?.add($0) }
            job.left -= 1
            job.next = message.sequence.next
        }
        // What has left the topic meanwhile is asked for again.
        if job.left > 0, job.next < job.end {
            job.next = max(job.next, through?.next ?? job.archiveEnd)
        }
        histories[id] = job
        continueHistory(id)
    }

    private func finishArchivedMessage(_ id: UInt64, _ messages: [ImportedMessage]) {
        guard let read = messageReads[id], case .at(let sequence) = read.query,
            let slot = slotOfGroup[read.group]
        else { return }
        let own = groups[slot].configuration.ownSubject ?? groups[slot].configuration.name
        guard let message = messages.first(where: { $0.sequence == sequence }) else {
            let name = groups[slot].configuration.name
            let text =
                "Message \(sequence) of topic \(name) has expired or was removed, and it is"
                + " not in the archive."
            return endMessageRead(id, .missing(text))
        }
        var json = JSONWriter()
        message.withMessage { json.object($0, subject: own) }
        endMessageRead(id, .message(json.bytes))
    }
}

extension ImportedMessage {
    /// Lends the message; what is no body lends nothing, and was refused before.
    fileprivate func withMessage(_ body: (Message) -> Void) {
        self.body.withUnsafeBytes { bytes in
            guard let decoded = try? MessageBody.decode(bytes) else { return }
            body(
                Message(
                    sequence: sequence,
                    time: time,
                    lamport: lamport,
                    length: bytes.count,
                    body: decoded
                )
            )
        }
    }
}
