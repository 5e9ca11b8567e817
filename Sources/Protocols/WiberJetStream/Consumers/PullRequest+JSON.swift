import WiberBase
public import WiberConsumer
import WiberJSON

/// The refusal of a malformed pull request.
public struct PullError: Error, Equatable, Sendable {
    /// The status that the client receives.
    public let status: ConsumerStatus

    init(_ reason: String) { status = .badRequest(reason) }
}

extension PullRequest {
    /// Parses the payload of `CONSUMER.MSG.NEXT`: nothing, a number or a JSON object.
    ///
    /// As in nats-server, any other text asks for one message. No number in the result is above
    /// `Int64.max`.
    public static func parse(_ payload: UnsafeRawBufferPointer) -> Result<PullRequest, PullError> {
        let text = payload.trimmed
        var fields = PullFields()
        if text.first == UInt8(ascii: "{") {
            do { try fields.read(text) } catch { return .failure(PullError("\(error)")) }
        } else {
            var tokens = NumberTokens(text.rest(after: "+") ?? text)
            if let batch = tokens.next(), tokens.isAtEnd, batch <= Int64.max {
                fields.request.batch = max(1, batch)
            }
        }
        if fields.request.heartbeat > fields.request.expiry / 2 {
            return .failure(PullError("heartbeat value too large"))
        }
        guard (0...9).contains(fields.priority) else {
            return .failure(PullError("Priority must be between 0 and 9"))
        }
        guard fields.request.lease ?? 0 <= JobAnswer.leaseMax else {
            return .failure(PullError("wiber_lease must be from 0 to 12 hours, in nanoseconds"))
        }
        guard fields.request.id.utf8.count <= idLengthMax else {
            return .failure(PullError("wiber_id has at most \(idLengthMax) bytes"))
        }
        fields.request.priority = UInt8(fields.priority)
        return .success(fields.request)
    }

    /// The request as a client sends it.
    public var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("batch", batch)
            if bytesMax > 0 { json.field("max_bytes", bytesMax) }
            if expiry > 0 { json.field("expires", expiry) }
            if isNoWait { json.field("no_wait", true) }
            if heartbeat > 0 { json.field("idle_heartbeat", heartbeat) }
            if !group.isEmpty { json.field("group", group) }
            if let pin { json.field("id", "\(pin)") }
            if pendingMin > 0 { json.field("min_pending", pendingMin) }
            if ackPendingMin > 0 { json.field("min_ack_pending", ackPendingMin) }
            if priority > 0 { json.field("priority", UInt64(priority)) }
            if let resumeAfter { json.field("wiber_resume_after", resumeAfter.rawValue) }
            if let lease { json.field("wiber_lease", lease) }
            if !id.isEmpty { json.field("wiber_id", id) }
            if wantsTimes { json.field("wiber_times", true) }
            if takesKeyBatches { json.field("wiber_key_batches", true) }
            if diesLate { json.field("wiber_late_death", true) }
        }
        return json.bytes
    }
}

/// Reads a pull request without a ``FieldTable``, which would make a string of each name.
private struct PullFields {
    var request = PullRequest()
    var priority: Int64 = 0

    mutating func read(_ text: UnsafeRawBufferPointer) throws(JSONError) {
        var json = JSONReader(text)
        var hasField = try json.openObject()
        while hasField {
            try read(json.rawName(), from: &json)
            hasField = try json.nextField()
        }
        try json.end()
    }

    private mutating func read(
        _ name: UnsafeRawBufferPointer,
        from json: inout JSONReader
    ) throws(JSONError) {
        if name.isWord("batch") {
            request.batch = UInt64(max(1, try json.integer() ?? 1))
        } else if name.isWord("expires") {
            // A negative time is over at once; it must not mean "never".
            let expiry = try json.integer() ?? 0
            request.expiry = expiry < 0 ? 1 : UInt64(expiry)
        } else if name.isWord("no_wait") {
            request.isNoWait = try json.flag() ?? false
        } else if name.isWord("idle_heartbeat") {
            request.heartbeat = UInt64(clamping: try json.integer() ?? 0)
        } else if name.isWord("max_bytes") {
            request.bytesMax = UInt64(clamping: try json.integer() ?? 0)
        } else if name.isWord("min_pending") {
            request.pendingMin = UInt64(clamping: try json.integer() ?? 0)
        } else if name.isWord("min_ack_pending") {
            request.ackPendingMin = UInt64(clamping: try json.integer() ?? 0)
        } else if name.isWord("group") {
            // One byte more than a valid name has is enough to refuse it.
            let group = try json.byteString() ?? ""
            request.group = ByteString(bytes: group.utf8.prefix(PriorityRules.nameLengthMax + 1))
        } else if name.isWord("id") {
            // No pin has the ID 0, which stands for any text that is not a number.
            let id = try json.text() ?? ""
            request.pin = id.isEmpty ? nil : UInt64(id) ?? 0
        } else if name.isWord("priority") {
            priority = try json.integer() ?? 0
        } else if name.isWord("wiber_resume_after") {
            request.resumeAfter = try json.integer().map { Sequence(UInt64(clamping: $0)) }
        } else if name.isWord("wiber_lease") {
            request.lease = try json.unsigned()
        } else if name.isWord("wiber_times") {
            request.wantsTimes = try json.flag() ?? false
        } else if name.isWord("wiber_key_batches") {
            request.takesKeyBatches = try json.flag() ?? false
        } else if name.isWord("wiber_late_death") {
            request.diesLate = try json.flag() ?? false
        } else if name.isWord("wiber_id") {
            request.id = try json.byteString() ?? ""
        } else {
            try json.skip()
        }
    }
}
