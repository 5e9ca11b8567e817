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
    /// The ID with which a job names the first form of the one that it replaces.
    var internalID: [UInt8]?
    /// Whether the next publish may replace the job before it is committed.
    var mayBeReplaced: Bool = false
    /// Whether the job that is ``replaced`` is waiting or retrying.
    var replacesReadyJob: Bool = false
    /// The first timestamp of the workflow's job that the publish repeats.
    var originalTime: Timestamp?
    /// The new value of a counter, or ``JobTally/replacedValue``; empty for any other message.
    var value = ""
    /// The message with the counter's old value, or the replaced job.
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

    /// Appends fields to the changed headers, or else to those of `original`.
    mutating func add(_ fields: [(name: Header, value: [UInt8])], to original: MessageBody) {
        func extended(_ block: UnsafeRawBufferPointer?) -> [UInt8] {
            NATSHeaders.rewritten(block, dropping: { _ in false }, adding: fields)
        }
        headers = headers?.withUnsafeBytes(extended) ?? extended(original.headers)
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
        let isJoined = subject != nil || payload != nil || internalID != nil
        let bytes: [UInt8] = isJoined ? joined : headers ?? []
        return try bytes.withUnsafeBufferPointer { buffer throws(Failure) in
            var (body, rest) = (original, UnsafeRawBufferPointer(buffer)[...])
            func take(_ part: [UInt8]) -> UnsafeRawBufferPointer {
                defer { rest = rest.dropFirst(part.count) }
                return UnsafeRawBufferPointer(rebasing: rest.prefix(part.count))
            }
            if let subject { body.subject = take(subject) }
            if let headers { body.headers = take(headers) }
            if let payload { body.payload = take(payload) }
            if let internalID { body.internalID = take(internalID) }
            return try use(body)
        }
    }

    private var joined: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(
            16 + (subject?.count ?? 0) + (headers?.count ?? 0) + (payload?.count ?? 0)
        )
        if let subject { bytes += subject }
        if let headers { bytes += headers }
        if let payload { bytes += payload }
        if let internalID { bytes += internalID }
        return bytes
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
