import WiberBase
import WiberJSON
import WiberPeerProtocol

/// The state of a counter, which the last message of its subject has (NATS ADR-49).
///
/// The payload is `{"val":"<total>"}`. The header `Nats-Counter-Sources` has the last value of each
/// counter in a source, so that a missed message of the source does no harm.
struct Counter {
    private var total = CounterValue.zero
    /// The last values, by stream and by subject.
    private var sources: [ByteString: [ByteString: ByteString]] = [:]

    /// Reads the last message of a subject; without one, the counter is zero.
    init(_ last: OwnedBody?) throws(PublishRefusal) {
        try last?.withBody { body throws(PublishRefusal) in
            total = try Self.value(in: body.payload)
            guard let headers = body.headers,
                let text = NATSHeaders.value(of: .counterSources, in: headers)
            else { return }
            guard (try? readSources(text)) != nil else { throw PublishRefusal(.counterBroken) }
        }
    }

    /// Checks the increment of a publisher, and returns the message that stores its result.
    mutating func add(
        _ body: MessageBody,
        _ options: PublishOptions
    ) throws(PublishRefusal) -> Rewrite {
        let increment = try Self.increment(in: body)
        guard body.payload.isEmpty else { throw PublishRefusal(.counterHasPayload) }
        guard options.firstHeader(with: .refusedInCounter) == nil else {
            throw PublishRefusal(.incrementInvalid)
        }
        return try add(increment, body, fields: [])
    }

    /// Takes the new value of a counter in a source, and returns the message with the new total.
    mutating func add(copy body: MessageBody) throws(PublishRefusal) -> Rewrite {
        _ = try Self.increment(in: body)
        let value = try Self.value(in: body.payload)
        let words = (NATSHeaders.bytes(of: .source, in: body.headers) ?? [])
            .split(separator: 32).map { ByteString(bytes: $0) }
        guard words.count >= 5 else { throw PublishRefusal(.counterBroken) }
        let old = sources[words[0], default: [:]].updateValue(
            ByteString(value.text),
            forKey: words[4]
        )
        let increment = value + (old.flatMap { CounterValue($0.utf8) } ?? .zero).negated
        return try add(increment, body, fields: [(.increment, Array(increment.text.utf8))])
    }

    private mutating func add(
        _ increment: CounterValue,
        _ body: MessageBody,
        fields: [(name: Header, value: [UInt8])]
    ) throws(PublishRefusal) -> Rewrite {
        total = total + increment
        guard !total.isTooLong else { throw PublishRefusal(.incrementInvalid) }
        var rewrite = Rewrite(value: total.text)
        rewrite.payload = Array(#"{"val":"\#(rewrite.value)"}"#.utf8)
        // A publisher cannot set the values of the sources.
        let dropped = [Header.counterSources] + fields.map(\.name)
        let headers = NATSHeaders.rewritten(
            body.headers,
            dropping: { $0.isHeader(among: dropped) },
            adding: fields + (sources.isEmpty ? [] : [(.counterSources, sourcesJSON)])
        )
        guard headers.count <= NATSHeaders.lengthMax else { throw PublishRefusal(.overSizeLimit) }
        rewrite.headers = headers
        return rewrite
    }

    /// Returns the value of `Nats-Incr`.
    static func increment(in body: MessageBody) throws(PublishRefusal) -> CounterValue {
        guard let text = NATSHeaders.bytes(of: .increment, in: body.headers) else {
            throw PublishRefusal(.incrementMissing)
        }
        guard let increment = CounterValue(text) else { throw PublishRefusal(.incrementInvalid) }
        return increment
    }

    private static func value(
        in payload: UnsafeRawBufferPointer
    ) throws(PublishRefusal) -> CounterValue {
        var (json, value) = (JSONReader(payload), CounterValue?.none)
        try? json.object { (name, json) throws(JSONError) in
            guard name == "val" else { return try json.skip() }
            value = try json.byteString().flatMap { CounterValue($0.utf8) }
        }
        guard let value else { throw PublishRefusal(.counterBroken) }
        return value
    }

    private mutating func readSources(_ text: UnsafeRawBufferPointer) throws(JSONError) {
        var json = JSONReader(text)
        var hasStream = try json.openObject()
        while hasStream {
            let stream = try json.byteName()
            var hasSubject = try json.openObject()
            while hasSubject {
                let subject = try json.byteName()
                sources[stream, default: [:]][subject] = try json.byteString()
                hasSubject = try json.nextField()
            }
            hasStream = try json.nextField()
        }
    }

    private var sourcesJSON: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            for (stream, values) in sources.sorted(by: { $0.key < $1.key }) {
                json.object(stream.text) { json in
                    for (subject, value) in values.sorted(by: { $0.key < $1.key }) {
                        json.field(subject.text, value)
                    }
                }
            }
        }
        return json.bytes
    }
}
