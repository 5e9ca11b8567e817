import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// One message on its way to local subscribers, with the work that they can share.
///
/// Without this, the cost of a message would be its size multiplied by the number of subscribers.
struct FanOut {
    /// The size from which a part is shared if copying it would cost a whole turn, in bytes.
    private static let wideSharedLengthMin = 256
    /// The most `Nats-Subject` headers that are checked; a node adds one each time it republishes.
    private static let originalSubjectsMax = 32

    let message: NATSPublish
    /// The subject by which the message is routed.
    let target: UnsafeRawBufferPointer
    private var subject: SharedPayload?
    private var reply: SharedPayload?
    private var headers: SharedPayload?
    private var payload: SharedPayload?
    /// The subjects under which a republished message or the reply to a direct get was stored.
    ///
    /// It is `nil` until a subscriber with `deny` rules needs them.
    private var originalSubjects: [UnsafeRawBufferPointer]?
    /// Whatever a codec has derived from the message for an earlier subscriber.
    private var codecCache: AnyObject?

    init(_ message: NATSPublish, by target: UnsafeRawBufferPointer) {
        self.message = message
        self.target = target
    }

    /// The size of the headers and the payload, in bytes.
    var byteCount: Int { message.payload.count + (message.headers?.count ?? 0) }

    /// Whether the message is large enough for ``share(among:budget:_:)`` to have an effect.
    var mayShare: Bool { copiedCount >= Self.wideSharedLengthMin }

    /// The size of the parts that each subscriber gets, in bytes.
    private var copiedCount: Int { byteCount + message.subject.count + (message.reply?.count ?? 0) }

    /// The approximate memory that ``write(sid:hasHeaders:into:)`` adds to an output, in bytes.
    var ownBytes: Int {
        guard isShared else { return copiedCount + 32 }
        func saved(_ part: SharedPayload?) -> Int {
            part.map { $0.contents.bytes.count - 128 } ?? 0
        }
        return copiedCount + 32 - saved(subject) - saved(reply) - saved(headers) - saved(payload)
    }

    private var isShared: Bool {
        payload != nil || headers != nil || subject != nil || reply != nil
    }

    /// Keeps a single copy of each large part of the message, for several subscribers.
    ///
    /// A large message is shared even with one, so that no growing buffer copies it again.
    mutating func share(among receivers: Int, budget: Int, _ memory: ClientMemory) {
        guard receivers > (byteCount > MessageSize.large ? 0 : 1) else { return }
        let lengthMin =
            copiedCount * receivers >= budget ? Self.wideSharedLengthMin : SharedBytes.lengthMin
        func shared(_ part: UnsafeRawBufferPointer?) -> SharedPayload? {
            part.flatMap { $0.count >= lengthMin ? SharedPayload($0, memory: memory) : nil }
        }
        (subject, reply) = (shared(message.subject), shared(message.reply))
        (headers, payload) = (shared(message.headers), shared(message.payload))
    }

    /// Appends the message to a client's output.
    func write(sid: [UInt8], hasHeaders: Bool, into output: inout NATSOutput) {
        guard isShared else {
            return NATSWriter.message(message, sid: sid, hasHeaders: hasHeaders, into: &output.tail)
        }
        let block = hasHeaders ? message.headers : nil
        output.tail.appendLiteral(block == nil ? "MSG " : "HMSG ")
        output.append(message.subject, sharedAs: subject)
        output.tail.appendLiteral(" ")
        output.tail.append(contentsOf: sid)
        output.tail.appendLiteral(" ")
        if let bytes = message.reply {
            output.append(bytes, sharedAs: reply)
            output.tail.appendLiteral(" ")
        }
        NATSWriter.sizes(headers: block?.count, payload: message.payload.count, into: &output.tail)
        if let block { output.append(block, sharedAs: headers) }
        output.append(message.payload, sharedAs: payload)
        output.tail.appendLiteral("\r\n")
    }

    /// Appends the message in another protocol, unless its codec skips it.
    mutating func write(
        sid: [UInt8],
        with codec: any ClientCodec,
        into output: inout NATSOutput
    ) -> Bool {
        guard
            codec.writeHead(
                of: message,
                by: target,
                sid: sid,
                cache: &codecCache,
                into: &output.tail
            )
        else {
            return false
        }
        output.append(message.payload, sharedAs: payload)
        return true
    }

    /// Whether the headers say that the message was stored under a subject that a user is denied.
    ///
    /// A message that names too many subjects counts as denied.
    mutating func hasDeniedOrigin(_ permit: Permit, _ work: WorkMeter) -> Bool {
        let permissions = permit.permissions
        guard !permissions.subscribe.deny.isEmpty, let block = message.headers else { return false }
        if originalSubjects == nil {
            work.charge(bytes: 2 * block.count)
            originalSubjects =
                NATSHeaders.valueOrEmpty(of: .topic, in: block) == nil
                ? []
                : NATSHeaders.values(of: .subject, in: block, most: Self.originalSubjectsMax + 1)
        }
        guard let originalSubjects, originalSubjects.count <= Self.originalSubjectsMax else {
            return true
        }
        work.charge(steps: originalSubjects.count * permissions.subscribe.deny.count)
        return originalSubjects.contains { subject in
            // No topic stores a longer subject, and checking one would be expensive.
            subject.count <= 2 * NATSLimits.controlLineMax
                && permit.denies(subject, queue: nil)
        }
    }
}
