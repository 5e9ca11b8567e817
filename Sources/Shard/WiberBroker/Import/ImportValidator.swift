import WiberBackup
package import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
package import WiberTopic

/// Data that has passed the ``ImportValidator``, which alone can create this value.
///
/// The writers of restores, standbys, mirrors and sources accept nothing else.
package struct Validated<Value> {
    package private(set) var value: Value

    fileprivate init(_ value: Value) { self.value = value }
}

extension Validated<ArraySlice<ImportedMessage>> {
    package static var empty: Self { Self([]) }

    /// Drops the messages that are in the log.
    mutating func removeFirst(_ count: Int) { value.removeFirst(count) }
}

/// The reason why data is not imported.
package struct ImportRefusal: Error {
    /// The problem that a copy or a standby shows in its status.
    package let problem: OriginStatus.Problem
    /// The reason and the remedy.
    package let text: String

    init(_ text: String, problem: OriginStatus.Problem = .tooLarge) {
        self.text = text
        self.problem = problem
    }
}

/// Checks everything that enters a topic without being published
/// (docs/design/backups.md#import-validation).
///
/// A backup, a snapshot, an archive, an origin and a primary can all be forged by a tenant. Their
/// decoders check only the format. The rules for the contents are here.
package final class ImportValidator {
    /// The longest header block: that of a publish, and the headers that copies add to it.
    private static let headersMax = 4 * NATSHeaders.lengthMax
    /// The lead that another cluster's Lamport clock may have, which is a day in microseconds.
    private static let lamportLead: UInt64 = 86_400_000_000
    /// The start of 2026, in nanoseconds since 1970.
    private static let epoch: UInt64 = 1_767_225_600_000_000_000

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let quotas: ImportQuotas
    /// The last topic about whose Lamport values the log has a warning.
    private var renumberedGroup: GroupID?

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        shard = lower.shard
        meta = lower.cluster.meta
        groups = lower.replicas.groups
        quotas = ImportQuotas(lower, consumerLog)
    }

    // MARK: Settings

    /// Returns why a command must not create or change a restored topic or a standby, or `nil`.
    ///
    /// The command router asks this for every command, whichever component has built it.
    func refusal(of command: MetaCommand) -> String? {
        let topic: TopicConfiguration
        if case .createTopic(let new, _) = command {
            topic = new
        } else if case .updateTopic(_, let old, let new) = command, new.isProvisional {
            guard Self.start(of: new) <= Self.start(of: old) else {
                return
                    "The first sequence of topic \(new.name) cannot be raised. Delete it, and copy it again."
            }
            topic = new
        } else {
            return nil
        }
        if topic.isProvisional {
            // The check compares each transform with all others.
            let size = min(MetaCommand.encode(topic).count, 96 << 10)
            shard.work.charge(bytes: size * min(size / 8, 256))
            return StreamConfiguration.refusal(ofImported: topic.intended)
        }
        guard let remote = topic.primary else { return nil }
        guard topic.stream.copying.sources.count == 1 else {
            return "A standby can follow only one remote."
        }
        guard shard.remotes.contains(where: { $0.name == remote && $0.account == topic.account })
        else {
            return "This account has no remote '\(remote)'. Add it to `remotes` on every node, and"
                + " send them SIGHUP."
        }
        return nil
    }

    /// The sequence below which the promotion of a standby would hide its messages.
    private static func start(of topic: TopicConfiguration) -> Sequence {
        Sequence(topic.storedSettings?.stream.firstSequence ?? 0)
    }

    // MARK: Messages

    /// Checks messages that keep their sequences, timestamps and sizes, and directly follow the log.
    package func validate(
        _ given: ArraySlice<ImportedMessage>,
        _ slot: GroupSlot
    ) throws(ImportRefusal) -> Validated<ArraySlice<ImportedMessage>> {
        if let first = given.first?.sequence, first < Self.start(of: groups[slot].configuration) {
            throw ImportRefusal("Message \(first) is invalid: it precedes the topic's first_seq.")
        }
        var messages = given
        let jobs = JobReader(groups[slot].configuration)
        for index in messages.indices {
            try checkNumber(messages[index].sequence.rawValue, "sequence")
            try checkNumber(messages[index].time.rawValue, "timestamp")
            try Self.checkBody(of: &messages[index], jobs)
            if jobs != nil, meta.level < .release05 { try Self.checkLevel(of: messages[index]) }
        }
        shard.work.charge(steps: 2 * messages.count)
        // A standby stores as much of a part as fits, and asks for each chunk.
        if groups[slot].configuration.isRestoring {
            try quotas.checkStorage(adding: BackupTotals(messages), slot)
        }
        try quotas.checkGaps(before: messages.map(\.sequence), slot)
        renumber(&messages, slot)
        return Validated(messages)
    }

    /// Returns why the account has no space for these messages, or `nil` if it has.
    func refusal(toStore messages: ArraySlice<ImportedMessage>, _ slot: GroupSlot) -> String? {
        do { try quotas.checkStorage(adding: BackupTotals(messages), slot) } catch {
            return error.text
        }
        return nil
    }

    /// Checks that the account has disk space for another block of a restore, of any kind.
    func checkFiles(_ slot: GroupSlot) throws(ImportRefusal) { try quotas.checkFiles(slot) }

    /// Counts an appended chunk at once, so that the account's other imports cannot use its space.
    func didAppend(_ slot: GroupSlot) { quotas.didGrow(slot) }

    /// Checks the sequence at which a topic continues after deleted messages.
    func validate(next: Sequence, _ slot: GroupSlot) throws(ImportRefusal) -> Validated<Sequence> {
        try checkNumber(next.rawValue, "sequence")
        try quotas.checkGaps(before: [next], slot)
        return Validated(next)
    }

    /// Checks the objects of an archive that a topic reads in place.
    func validate(
        _ objects: ObjectBlock,
        _ slot: GroupSlot
    ) throws(ImportRefusal) -> Validated<ObjectBlock> {
        try checkNumber(objects.entry.sequences.upperBound.rawValue, "sequence")
        try checkNumber(objects.entry.ranges.last?.lastTime.rawValue ?? 0, "timestamp")
        try quotas.checkStorage(adding: objects.totals, slot)
        return Validated(objects)
    }

    /// Checks a message for a mirror or from a source, and lends it to `store`.
    ///
    /// The topic applies its quotas and its own Lamport value when it admits the copy.
    package func validate(
        copy: Message,
        _ slot: GroupSlot,
        _ store: (Validated<Message>) -> CopyWriter.Outcome
    ) -> CopyWriter.Outcome {
        let start = groups[slot].configuration.storedSettings?.stream.firstSequence ?? 0
        guard Self.fault(in: copy.body) == nil, copy.sequence.rawValue >= start else {
            return .refused(.tooLarge)
        }
        guard let headers = copy.body.headers, NATSHeaders.hasStatus(headers) else {
            return store(Validated(copy))
        }
        return NATSHeaders.withoutStatus(headers).withUnsafeBytes { headers in
            var message = copy
            message.body.headers = headers
            return store(Validated(message))
        }
    }

    /// Returns why no publish could have resulted in a body, or `nil` if one could.
    private static func fault(in body: MessageBody) -> String? {
        if body.isBatch { return "it is a batch of messages" }
        if body.subject.map(NATSPublish.isDeliverable) == false {
            return "its subject is empty or too long, or has a space or a line break"
        }
        return body.headers?.count ?? 0 > headersMax ? "its headers are too long" : nil
    }

    /// Refuses a message of a queue that a node of version 0.4 would give to a worker too early.
    private static func checkLevel(of message: ImportedMessage) throws(ImportRefusal) {
        let isLater: Bool = message.body.withUnsafeBytes { bytes in
            guard let body = try? MessageBody.decode(bytes) else { return false }
            return body.jobForm == .blocked || body.jobForm?.isRecord == true
                || WorkflowPlace.isStated(in: body) || AttemptLimit.of(body) != nil
        }
        guard isLater else { return }
        throw ImportRefusal(
            "The queue has workflows, a history or jobs with their own limits of attempts, which need"
                + " version 0.5 on all nodes. Finish the upgrade first."
        )
    }

    /// Checks a body, and turns a status into an ordinary header of the same size.
    ///
    /// Mirrors of nats-server have stored statuses, so an honest backup can have one.
    private static func checkBody(
        of message: inout ImportedMessage,
        _ jobs: JobReader?
    ) throws(ImportRefusal) {
        var changed: [UInt8] = []
        let sequence = message.sequence
        let fault: String? = message.body.withUnsafeBytes { bytes in
            guard var body = try? MessageBody.decode(bytes) else { return "it is truncated" }
            if let fault = Self.fault(in: body) ?? jobs?.fault(in: body, at: sequence) {
                return fault
            }
            guard let headers = body.headers, NATSHeaders.hasStatus(headers) else { return nil }
            guard let masked = NATSHeaders.maskingStatus(headers) else {
                return "its headers are malformed"
            }
            masked.withUnsafeBytes {
                body.headers = $0
                body.encode(into: &changed)
            }
            return nil
        }
        if let fault {
            throw ImportRefusal(
                "Message \(message.sequence) is invalid: \(fault). Delete it from the original"
                    + " topic, and copy or back up that topic again."
            )
        }
        if !changed.isEmpty { message.body = changed[...] }
    }

    /// Refuses a sequence or a timestamp that leaves too little space for later ones.
    ///
    /// The limit rises faster than any topic grows. A topic that starts just below it can therefore
    /// still be restored later, which no fixed limit would allow.
    private func checkNumber(_ number: UInt64, _ name: String) throws(ImportRefusal) {
        let elapsed = max(shard.clock.estimate.rawValue, Self.epoch) - Self.epoch
        guard number >= 1 << 62 + 2 * min(elapsed, 1 << 59) else { return }
        throw ImportRefusal("The \(name) \(number) is too large. Use another copy of the data.")
    }

    /// Replaces each Lamport value that no clock can have reached with the topic's next one.
    ///
    /// The values enter the clock that all accounts share. They are not refused, because the backups
    /// of a cluster whose clock was pushed have them in every account.
    private func renumber(_ messages: inout ArraySlice<ImportedMessage>, _ slot: GroupSlot) {
        if Mutant.importedLamportTrusted.isOn { return }
        let limit = max(
            shard.clock.nextLamport,
            shard.clock.estimate.rawValue / 1_000 + Self.lamportLead
        )
        guard messages.contains(where: { $0.lamport > limit }) else { return }
        var next = groups.withTopic(slot) { $0.tail.nextLamport(atLeast: 1) }
        for index in messages.indices {
            if messages[index].lamport > limit { messages[index].lamport = next }
            next = messages[index].lamport &+ 1
        }
        guard renumberedGroup != groups[slot].id else { return }
        renumberedGroup = groups[slot].id
        let text: StaticString = "imported messages get new Lamport values: theirs are too high"
        shard.trace(.warning, text, [("topic", groups[slot].qualifiedName)])
    }

    // MARK: Consumers

    /// Checks a piece of a backup's consumers, which adds to the earlier pieces.
    func validate(
        _ given: ConsumerBlock,
        _ slot: GroupSlot
    ) throws(ImportRefusal) -> Validated<ConsumerBlock> {
        let topic = groups[slot].configuration
        let block = topic.isJobQueue ? Self.adapted(given, toQueue: topic.name) : given
        let piece = try piece(block.records, before: block.nextSequence, of: "backup")
        for settings in piece.configurations {
            do { try QueueRules(topic).check(settings) } catch { throw ImportRefusal(error.text) }
        }
        try quotas.check(piece, of: "backup", slot, range: nil)
        return Validated(block)
    }

    /// Keeps a queue that is restored under another name from sending dead jobs to the original.
    private static func adapted(_ block: ConsumerBlock, toQueue name: ByteString) -> ConsumerBlock {
        let records = block.records.withUnsafeBytes {
            try? WiberConsumer.CheckpointPiece.redirecting($0, deadLettersTo: name)
        }
        // The caller reports corrupt records.
        guard let records else { return block }
        return ConsumerBlock(last: block.last, nextSequence: block.nextSequence, records: records)
    }

    /// Checks a page of an outline, whose consumers replace those in its range of names.
    func validate(
        _ page: OutlineBlock,
        _ slot: GroupSlot
    ) throws(ImportRefusal) -> Validated<OutlineBlock> {
        guard let part = page.consumers else { return Validated(page) }
        let piece = try piece(part.records, before: page.sequences.upperBound, of: "origin")
        try quotas.check(
            piece,
            of: "origin",
            slot,
            range: (OutlinePosition(part.start), OutlinePosition(part.end))
        )
        return Validated(page)
    }

    private func piece(
        _ records: [UInt8],
        before next: Sequence,
        of source: String
    ) throws(ImportRefusal) -> WiberConsumer.CheckpointPiece {
        let decoded = records.withUnsafeBytes {
            try? WiberConsumer.CheckpointPiece($0, nextSequence: next)
        }
        guard let decoded else { throw ImportRefusal("The \(source)'s consumers are corrupt.") }
        if let error = decoded.configurations.lazy.compactMap(\.refusalAsStored).first {
            throw ImportRefusal("A consumer in the \(source) is invalid: \(error.text).")
        }
        return decoded
    }
}

extension JobReader {
    /// Returns why no publish and no move could have resulted in a message, or `nil` if one could.
    fileprivate func fault(in body: MessageBody, at sequence: Sequence) -> String? {
        guard !body.isRemnant else { return nil }
        guard body.payload.count + (body.headers?.count ?? 0) <= MessageSize.highest + (64 << 10)
        else { return "it is too large for a job" }
        // A job from another queue is its own origin.
        let isAfterOrigin =
            body.jobOrigin ?? sequence < sequence
            || body.jobOrigin == sequence && JobArrival(body) != nil
        guard body.internalID == nil || isAfterOrigin else {
            return "it does not replace an earlier message of its queue"
        }
        guard let stored = body.subject, JobForm.isReserved(stored) else { return nil }
        guard let form = body.jobForm else { return "its subject is reserved" }
        guard form != .schedule, form != .tasks else { return nil }
        guard form.isJob else {
            let isResult =
                (JobResult(body) != nil || JobRecord(body) != nil && body.id == nil)
                && identity(of: body) == nil
            return isResult && body.timeToLive == nil ? nil : "it is not the result of a job"
        }
        let isOfKey = subject(of: body)?.withUnsafeBytes { own in
            NATSPublish.isDeliverable(own) && !JobForm.isReserved(own)
                && key(in: own).map { form.subject($0).elementsEqual(stored) } == true
        }
        guard isOfKey == true else { return "its header \(Header.jobSubject) does not fit its key" }
        return form == .delayed && body.timer == nil ? "it is delayed, but has no due time" : nil
    }
}
