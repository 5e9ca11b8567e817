import WiberBase
import WiberTopic

/// The changes that a topic makes to a message before it stores it.
struct Rewrite {
    var subject: [UInt8]?
    var headers: [UInt8]?
    var payload: [UInt8]?
    var timer: Timestamp?
    var replaced: PublishConditions.Replaced?
    /// Whether the message to replace is gone, so that only a retry of this one can succeed.
    var isStale = false
    /// The new value of a counter; empty for any other message.
    var value = ""
    /// The message with the counter's old value.
    var superseded = Sequence.zero
    /// The state of the ID of a new job.
    var holder = UnfinishedJobs.Holder.free
    /// The job queue's `FreedIDsMark`, or `nil` if its leader does not know that yet.
    var idsFreedThrough: Timestamp? = .zero

    /// Adds the conditions that the changes bring with them.
    func apply(to conditions: inout PublishConditions) {
        conditions.replaced = replaced
        conditions.isStale = isStale
        conditions.idsFreedThrough = idsFreedThrough ?? Timestamp(.max)
        if idsFreedThrough == nil { conditions.refusal = .subjectsUnknown }
        switch holder {
        case .free: break
        case .job(let sequence): conditions.unfinishedJob = sequence
        case .unknown: conditions.refusal = .subjectsUnknown
        }
    }

    /// Returns the options that apply when the changed message is stored.
    func options(of changed: MessageBody, given original: PublishOptions) -> PublishOptions {
        guard headers != nil else { return original }
        // The body has its ID already, and only a feature's header causes further options.
        return PublishOptions(original.hasOnlyID ? nil : changed.headers)
    }

    /// Lends the changed message to `use`; the original's payload is not copied.
    func apply<Value, Failure: Error>(
        to original: MessageBody,
        _ use: (MessageBody) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        let isJoined = subject != nil || payload != nil
        let bytes = isJoined ? (subject ?? []) + (headers ?? []) + (payload ?? []) : headers ?? []
        return try bytes.withUnsafeBufferPointer { buffer throws(Failure) in
            var (body, rest) = (original, UnsafeRawBufferPointer(buffer)[...])
            func take(_ part: [UInt8]) -> UnsafeRawBufferPointer {
                defer { rest = rest.dropFirst(part.count) }
                return UnsafeRawBufferPointer(rebasing: rest.prefix(part.count))
            }
            if let subject { body.subject = take(subject) }
            if let headers { body.headers = take(headers) }
            if let payload { body.payload = take(payload) }
            return try use(body)
        }
    }
}

/// A message that owns its bytes.
struct OwnedBody {
    private var bytes: [UInt8] = []

    init(_ body: MessageBody) { body.encode(into: &bytes) }

    /// The size of the encoded body, in bytes.
    var length: Int { bytes.count }

    func withBody<Value, Failure: Error>(
        _ use: (MessageBody) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        try bytes.withUnsafeBufferPointer { buffer throws(Failure) in
            let bytes = UnsafeRawBufferPointer(buffer)
            return try use((try? MessageBody.decode(bytes)) ?? MessageBody(payload: bytes))
        }
    }
}
