import WiberBackup
import WiberBase
import WiberClient
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberNodeClient
import WiberRemote
import WiberTopic

/// The topic in this cluster that stands by for a stream of the origin
/// (docs/design/standby.md#following-a-primary).
struct StandbyTopic {
    let name: String
    let jetStream: JetStream
    /// The `restoredFrom` of the topic.
    let identity: UniqueID

    func state() async throws -> StreamDescription {
        try await StreamCursor.retrying(RemoteStream(name, on: jetStream).state)
    }

    // MARK: Reading

    /// Returns about 2 MiB of the messages from `start` on, and the sequence after them.
    func read(from start: UInt64) async throws -> (messages: [RemoteMessage], next: UInt64) {
        var query = ExportRequest()
        (query.from, query.omitsDeleted) = (max(1, start), true)
        let subject = try jetStream.subject(for: Endpoint.streamExport.path(name))
        let part = try await StreamCursor.retrying {
            let payload = Payload(ExportRequest.table.encode(query))
            let bytes = try await jetStream.client.request(subject, payload, within: .seconds(30))
                .payload.bytes
            guard APIError(response: bytes) == nil || bytes.first != UInt8(ascii: "{") else {
                throw WiberError(response: bytes, to: Endpoint.streamExport.path(name))
            }
            return try BackupPart(bytes)
        }
        guard part.topic.backup != .zero,
            part.end.rawValue > start || part.end >= part.topic.nextSequence
        else { throw ClientError.unexpected("Topic \(name) cannot be read.") }
        return (part.messages.compactMap { RemoteMessage($0, ownSubject: name) }, part.end.rawValue)
    }

    /// Returns the sequence of the first message at or after a time, or else the next sequence.
    func firstSequence(at time: Timestamp) async throws -> Sequence {
        var query = JSONObject()
        query.set("start_time", time.rfc3339)
        do {
            let found = try await jetStream.ask(Endpoint.messageGet.path(name), query)
            return Sequence(found.object("message")?.number("seq") ?? 1)
        } catch let error as WiberError where error.code == .messageNotFound {
            return Sequence(try await state().end)
        }
    }

    /// Returns the sequence at which the newest `count` messages with a matching subject begin.
    func start(
        ofNewest count: UInt64,
        before end: Sequence,
        matches: ([UInt8]) -> Bool
    ) async throws -> Sequence {
        let first = try await state().first
        var (missing, end, span) = (count, end.rawValue, UInt64(1_024))
        while missing > 0, end > first {
            let start = end - min(span, end - first)
            var (found, next) = ([UInt64](), start)
            while next < end {
                let part = try await read(from: next)
                found += part.messages.filter { $0.sequence < end && matches($0.subject) }.map(
                    \.sequence
                )
                next = part.next
            }
            if found.count >= missing { return Sequence(found[found.count - Int(missing)]) }
            (missing, end, span) = (missing - UInt64(found.count), start, min(2 * span, 1 << 20))
        }
        return Sequence(end)
    }

    // MARK: Changing

    /// Deletes the messages before `sequences`, and the sorted ones in `gone`.
    func delete(_ gone: [UInt64], keeping sequences: Range<UInt64>) async throws {
        var ranges: [Range<Sequence>] = []
        for sequence in gone
        where sequences.contains(sequence) && Sequence(sequence) >= ranges.last?.upperBound ?? .zero
        {
            let start =
                ranges.last?.upperBound == Sequence(sequence) ? ranges.popLast()?.lowerBound : nil
            ranges.append((start ?? Sequence(sequence))..<Sequence(sequence + 1))
        }
        var rest = ranges[...]
        repeat {
            var page = OutlineBlock(
                sequences: Sequence(sequences.lowerBound)..<Sequence(sequences.upperBound)
            )
            page.removed = Array(rest.prefix(OutlineBlock.removedMax / 8))
            rest = rest.dropFirst(page.removed.count)
            try await send(page)
        } while !rest.isEmpty
    }

    /// Replaces the consumers that the topic runs after its promotion.
    func replaceConsumers(with state: ConsumerState, before end: Sequence) async throws {
        var start: ByteString = ""
        repeat {
            var page = OutlineBlock(sequences: Sequence(1)..<end)
            let (records, next) = state.page(from: start)
            page.consumers = .init(start: start, end: next, records: records)
            try await send(page)
            start = next
        } while !start.isEmpty
    }

    private func send(_ given: OutlineBlock) async throws {
        var page = given
        page.identity = identity
        try await StreamCursor.retrying { [page] in
            _ = try await jetStream.request(
                Endpoint.streamImport.path(name),
                Payload(page.encoded),
                isRepeatable: true
            )
        }
    }
}

extension RemoteMessage {
    fileprivate init?(_ stored: ImportedMessage, ownSubject: String) {
        let found = stored.body.withUnsafeBytes { bytes -> RemoteMessage? in
            guard let body = try? MessageBody.decode(bytes) else { return nil }
            return RemoteMessage(
                subject: body.subject.map { Array($0) } ?? Array(ownSubject.utf8),
                headers: body.headers.map { Array($0) } ?? [],
                payload: Array(body.payload),
                sequence: stored.sequence.rawValue,
                time: stored.time
            )
        }
        guard let found else { return nil }
        self = found
    }
}
