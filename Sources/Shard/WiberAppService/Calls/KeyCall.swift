import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberShardContext
import WiberSubject

/// Reads, writes or deletes a key, with the subjects and headers that NATS clients use.
final class KeyCall {
    /// The last message of a key.
    private struct Entry {
        let sequence: UInt64
        let headers: [UInt8]
        let payload: [UInt8]

        /// `nil` if the message marks the key as deleted or expired.
        var revision: UInt64? {
            let isMarker = headers.withUnsafeBytes { block in
                NATSHeaders.text(of: .keyOperation, in: block).map(["DEL", "PURGE"].contains)
                    == true
                    || NATSHeaders.value(of: .markerReason, in: block) != nil
            }
            return isMarker ? nil : sequence
        }
    }

    /// The number of writes after which a condition that needs a read is given up.
    private static let attemptsMax = 4

    private let exchange: Exchange
    private let route: Route
    private let bucket: ArraySlice<UInt8>
    private let key: [UInt8]
    private let topic: [UInt8]
    private let condition: Precondition
    private let value: [UInt8]
    /// The header lines of the message to write.
    private var lines: [UInt8] = []
    private var subject: [UInt8]
    private var isDirect = false
    private var attemptCount = 0

    init(_ call: Call, _ body: UnsafeRawBufferPointer, _ exchange: Exchange) throws(Problem) {
        (self.exchange, route, value) = (exchange, call.route, Array(body))
        bucket = call.arguments.first
        key = Array(call.arguments.second)
        let name: ByteString = TopicKind.keyValue.topic(bytes: bucket)
        topic = name.utf8
        subject = TopicKind.subject(ofKey: ByteString(bytes: key), in: name).utf8
        condition = try Precondition(exchange.head)
        guard bucket.count <= 252,
            bucket.allSatisfy({ $0.isInPlainName })
        else { throw .malformed("Invalid bucket name: use letters, digits, `_` or `-`.") }
        guard key.count <= 2_048, key.withUnsafeBytes(Subject.isLiteral),
            key.allSatisfy({ $0.isInPlainName || "./=".utf8.contains($0) })
        else {
            throw .malformed(
                "Invalid key: use letters, digits and - / _ =, with dots between words."
            )
        }
        guard route != .getKey else { return }
        lines = try MessageFields.lines(of: exchange.head, isKey: true)
        guard route == .deleteKey else { return }
        switch call[.purge]?.shown {
        case "true": lines += "\(Header.keyOperation): PURGE\r\n\(Header.rollup): sub\r\n".utf8
        case "false", nil: lines += "\(Header.keyOperation): DEL\r\n".utf8
        case _: throw .malformed("Invalid `purge`: use true or false.")
        }
    }

    func start() {
        exchange.heldBytes = value.count
        exchange.withTopic(topic) { [self] slot throws(Problem) in
            try prepare(slot)
            guard route != .getKey else { return try read(then: answer) }
            if condition.isEmpty || condition.isCreation || condition.onlyRevision != nil {
                // These need no read, and so no permission for one.
                try write(after: condition.isCreation ? 0 : condition.onlyRevision)
            } else {
                try read(then: writeIfPermitted)
            }
        }
    }

    /// Chooses the subjects for the bucket in `slot`, or for one of another account.
    private func prepare(_ slot: GroupSlot?) throws(Problem) {
        guard let slot else {
            // An exporter's bucket may lack direct gets, so the other way is preferred.
            let (get, direct) = (readSubject(isDirect: false), readSubject(isDirect: true))
            isDirect = !exchange.isImported(get) || !exchange.mayPublish(get)
            if isDirect, !exchange.mayPublish(direct) { isDirect = false }
            guard exchange.needsNoTopic(route != .getKey ? subject : isDirect ? direct : get) else {
                throw noBucket
            }
            return
        }
        let groups: GroupTable = exchange.context.groups
        // A user may have the permission for only one of the two ways.
        isDirect =
            groups.withSettings(slot) { $0.stream.allowsDirectGet }
            && (mayRead(isDirect: true) || !mayRead(isDirect: false))
        if route != .getKey, groups.withSettings(slot, { $0.hasStoredSettings }) {
            throw Problem(.copy, groups[slot].configuration.inertText)
        }
        guard let origin = groups.withSettings(slot, { $0.stream.copying.mirror }) else { return }
        guard route == .getKey else {
            throw Problem(.copy, "Bucket \(bucket.shown) is a mirror. Write to its origin.")
        }
        // A mirror has the subjects of its origin.
        if origin.transforms.isEmpty {
            subject = TopicKind.subject(ofKey: ByteString(bytes: key), in: origin.name).utf8
        }
    }

    private var noBucket: Problem {
        let text = "Bucket \(bucket.shown) does not exist in this cluster. Create it."
        return Problem(404, "no_bucket", text)
    }

    // MARK: Reading

    private func readSubject(isDirect: Bool) -> [UInt8] {
        isDirect
            ? Endpoint.directGet.subject(bytes: [topic, subject])
            : Endpoint.messageGet.subject(bytes: [topic])
    }

    private func mayRead(isDirect: Bool) -> Bool {
        !exchange.client.isRestricted || exchange.mayPublish(readSubject(isDirect: isDirect))
    }

    private func read(then body: @escaping (Entry?) throws(Problem) -> Void) throws(Problem) {
        var json = JSONWriter()
        if !isDirect { json.object { $0.field("last_by_subj", ByteString(bytes: subject)) } }
        exchange.send(exchange.request(readSubject(isDirect: isDirect), json.bytes)) {
            [self] outcome throws(Problem) in
            guard case .reply(let reply) = outcome else { throw Exchange.silence }
            try body(try entry(in: reply))
        }
    }

    private func entry(in reply: JetStreamReply) throws(Problem) -> Entry? {
        if let status = reply.status {
            guard status.kind != .notFound else { return nil }
            throw problem(status.code, status.text)
        }
        guard !isDirect else {
            // The node appends its description of the message to the stored headers.
            let (number, stored) = reply.headers.withUnsafeBytes { block in
                (
                    NATSHeaders.values(of: .sequence, in: block, most: 64).last?.decimal,
                    NATSHeaders.rewritten(block, dropping: NATSHeaders.isDescription, adding: [])
                )
            }
            guard let sequence = number else { throw Exchange.silence }
            return Entry(sequence: sequence, headers: stored, payload: reply.payload)
        }
        exchange.context.shard.work.charge(bytes: 8 * reply.payload.count)
        do {
            return try RemoteMessage(response: reply.payload).map {
                Entry(sequence: $0.sequence, headers: $0.headers, payload: $0.payload)
            }
        } catch {
            throw error.status == 404 ? noBucket : problem(error.status, error.text)
        }
    }

    private func problem(_ code: UInt64, _ text: String) -> Problem {
        switch code {
        case 403: Problem(.forbidden, text)
        case 429: Problem(.overloaded, "Too many reads are in progress. Try again in a moment.")
        case _: .unavailable("The bucket cannot be read now (\(code) \(text)). Try again.")
        }
    }

    private func answer(_ entry: Entry?) throws(Problem) {
        guard let entry, let revision = entry.revision else {
            throw Problem(404, "no_key", "The key \(key[...].shown) does not exist.")
        }
        guard condition.matches(revision) else { throw failedCondition }
        var response = Response(304)
        if condition.differs(from: revision) {
            response = MessageFields.response(headers: entry.headers, payload: entry.payload)
            exchange.client.didWriteMessage(bytes: entry.payload.count)
            exchange.context.shard.work.charge(formatted: entry.headers.count)
        }
        response.addTag(of: revision)
        exchange.respond(response)
    }

    // MARK: Writing

    private var failedCondition: Problem {
        let text =
            condition.isCreation
            ? "The key exists already. Read it, and write it with If-Match."
            : "The key's revision does not meet the condition. Read it again for its ETag."
        return Problem(.conflict, text)
    }

    private func writeIfPermitted(_ entry: Entry?) throws(Problem) {
        let revision = entry?.revision
        guard condition.matches(revision), condition.differs(from: revision) else {
            throw failedCondition
        }
        guard attemptCount < Self.attemptsMax else {
            throw Problem(409, "conflict", "Other clients keep changing the key. Try again.")
        }
        try write(after: entry?.sequence ?? 0)
    }

    /// Stores the value or the marker, if the key's last message has the sequence `last`.
    private func write(after last: UInt64?) throws(Problem) {
        attemptCount += 1
        var lines: [UInt8] = lines
        if let last { lines += "\(Header.expectedSubjectSequence): \(last)\r\n".utf8 }
        let headers: [UInt8] = MessageFields.block(lines)
        let outcome = value.withUnsafeBytes { payload in
            Result { () throws(Problem) in
                try exchange.store(subject, headers: headers, payload: payload, completion: finish)
            }
        }
        guard try outcome.get() else { throw noBucket }
    }

    private func finish(_ result: Exchange.StoreResult) {
        switch result {
        case .success(let stored):
            guard route == .putKey else { return exchange.respond(Response(204)) }
            var response = Response(200) { json in
                json.field("revision", stored.sequence.rawValue)
                if stored.isDuplicate { json.field("duplicate", true) }
            }
            response.addTag(of: stored.sequence.rawValue)
            exchange.respond(response)
        case .failure(let problem) where problem.status == 412:
            // The last message may be a marker, or another of the revisions that are accepted.
            guard condition.onlyRevision == nil, mayRead(isDirect: isDirect)
            else { return exchange.fail(failedCondition) }
            exchange.later { [self] in
                exchange.attempt { () throws(Problem) in try read(then: writeIfPermitted) }
            }
        case .failure(let problem): exchange.fail(problem)
        }
    }
}
