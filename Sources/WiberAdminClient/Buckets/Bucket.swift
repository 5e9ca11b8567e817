import WiberJetStream
import WiberWire

/// The stream that stores a key-value bucket or an object bucket.
///
/// Every operation throws ``ClientError``. The code of a missing bucket is `NO_BUCKET`.
package struct Bucket: CustomStringConvertible {
    /// The kind of bucket.
    package let kind: BucketKind
    /// The bucket's name.
    package let name: String
    let session: JetStreamSession

    /// Names a bucket, which does not have to exist.
    package init(_ kind: BucketKind, _ name: String, in session: JetStreamSession) throws {
        guard BucketKind.isValidName(name) else {
            throw ClientError.refused("Invalid bucket name: \(BucketKind.nameRule)")
        }
        self.kind = kind
        self.name = name
        self.session = session
    }

    /// The kind and the name, such as `key-value bucket config`.
    package var description: String { "\(kind.noun) \(name)" }
    var stream: String { kind.streamPrefix + name }
    /// The start of all of the bucket's subjects, with its final dot.
    var subjectPrefix: String { "\(kind.subjectPrefix)\(name)." }

    // MARK: Managing

    /// Returns all buckets of one kind, in the order of their names.
    package static func all(
        _ kind: BucketKind,
        in session: JetStreamSession
    ) throws -> [BucketStatus] {
        var streams: [[UInt8]] = []
        while true {
            let query = #"{"offset":\#(streams.count),"subject":"\#(kind.subjectPrefix)>"}"#
            let page = try session.retrying {
                let page = try session.call("STREAM.LIST", Array(query.utf8))
                guard let error = APIError(response: page.bytes) else { return page }
                throw ClientError.unavailable(
                    "Cannot list the buckets: \(error.text). Check the nodes with"
                        + " `wiber cluster status`."
                )
            }
            let found = page.elements("streams")
            streams += found
            if found.isEmpty || streams.count >= page.number("total") ?? 0 { break }
        }
        return streams.compactMap(EncodedObject.init).compactMap { BucketStatus($0, kind: kind) }
            .sorted { $0.name < $1.name }
    }

    /// Creates the bucket, or does nothing if it exists with the same settings.
    package func create(_ settings: BucketSettings) throws -> BucketStatus {
        try status(in: try call("STREAM.CREATE", settings.json(creating: name, kind)))
    }

    /// Returns the settings and the state, as the leader sees them.
    package func status() throws -> BucketStatus { try status(in: try call("STREAM.INFO")) }

    /// Changes some settings, and keeps the others.
    package func update(_ changes: BucketSettings) throws -> BucketStatus {
        let configuration = changes.json(changing: try status().configuration)
        return try status(in: try call("STREAM.UPDATE", configuration))
    }

    /// Deletes the bucket with all of its contents.
    package func delete() throws { _ = try checked(try session.call("STREAM.DELETE.\(stream)")) }

    // MARK: Messages

    /// Returns the newest message on a subject.
    func last(on subject: String) throws -> BucketMessage? {
        try message { $0.field("last_by_subj", subject) }
    }

    /// Returns the message with a sequence.
    func message(at sequence: UInt64) throws -> BucketMessage? {
        sequence == 0 ? nil : try message { $0.field("seq", sequence) }
    }

    /// Returns the subjects that match a filter and have a message, in no particular order.
    func subjects(matching filter: String) throws -> [String] {
        var subjects: Set<String> = []
        var offset: UInt64 = 0
        while true {
            let query = Self.json { json in
                json.field("subjects_filter", filter)
                json.field("offset", offset)
            }
            let page = try call("STREAM.INFO", query)
            let found = page.object("state")?.object("subjects")?.fields ?? []
            subjects.formUnion(found.map(\.name))
            offset += UInt64(found.count)
            if found.isEmpty || offset >= page.number("total") ?? 0 { return Array(subjects) }
        }
    }

    /// Deletes the messages on a subject, or those with a sequence below `end`.
    func purge(_ subject: String, before end: UInt64? = nil) throws {
        let query = Self.json { json in
            json.field("filter", subject)
            if let end { json.field("seq", end) }
        }
        _ = try call("STREAM.PURGE", query)
    }

    /// Stores one message, and returns its sequence.
    ///
    /// The code of the error is `CONFLICT` unless the newest message on the subject has the
    /// sequence `expected`, which is 0 for none.
    func store(
        _ payload: [UInt8],
        on subject: String,
        headers: [String] = [],
        expected: UInt64? = nil
    ) throws -> UInt64 {
        let condition = expected.map { ["Nats-Expected-Last-Subject-Sequence:\($0)"] } ?? []
        let fields = (headers + condition).compactMap(NATSHeaderField.init)
        do {
            let reply = try session.send(subject, payload, headers: fields)
            let end = ContinuousClock.now + JetStreamSession.replyWait
            while let message = try session.receive(until: end) {
                if message.subject == reply, let sequence = try sequence(inReply: message) {
                    return sequence
                }
            }
            throw session.timeout
        } catch let error as ClientError where error.isTemporary {
            throw ClientError.unavailable("\(error) The change may still take effect.")
        }
    }

    /// Reads the acknowledgement of a publish; `nil` if another subscriber sent the reply.
    func sequence(inReply message: NATSMessage) throws -> UInt64? {
        guard message.status != 503 else {
            _ = try status()
            throw ClientError.refused("Nothing was stored: the \(self) accepts no writes.")
        }
        guard let reply = EncodedObject(message.payload), reply["stream"] != nil else { return nil }
        return try checked(reply).number("seq")
    }

    // MARK: Requests

    /// Sends a request that is safe to repeat, and returns its successful response.
    private func call(_ verb: String, _ payload: [UInt8] = []) throws -> EncodedObject {
        try session.retrying { try checked(try session.call("\(verb).\(stream)", payload)) }
    }

    private func message(_ query: (inout JSONWriter) -> Void) throws -> BucketMessage? {
        let payload = Self.json(query)
        return try session.retrying {
            let response = try session.call("STREAM.MSG.GET.\(stream)", payload)
            if APIError(response: response.bytes)?.code == APIError.messageNotFound.code {
                return nil
            }
            return try BucketMessage(response: try checked(response))
        }
    }

    private func status(in response: EncodedObject) throws -> BucketStatus {
        guard let status = BucketStatus(response, kind: kind) else {
            throw ClientError.unexpected(String(decoding: response.bytes, as: UTF8.self))
        }
        return status
    }

    static func json(_ fields: (inout JSONWriter) -> Void) -> [UInt8] {
        var json = JSONWriter()
        json.object(fields)
        return json.bytes
    }
}
