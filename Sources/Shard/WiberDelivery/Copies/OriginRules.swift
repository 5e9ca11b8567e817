import WiberBase
import WiberClientProtocols
import WiberSubject

/// Turns the messages of an origin into those that a mirror or a source stores.
struct OriginRules {
    private let name: ByteString
    private let rules: [SubjectTransform]
    /// The filters and the destinations, as the header `Nats-Stream-Source` lists them.
    private let description: [UInt8]
    private let isSource: Bool

    /// The patterns of which a subject must match one.
    let filters: [ByteString]

    init(_ origin: TopicConfiguration.Origin, isSource: Bool) {
        name = origin.isRemote ? "\(origin.name):\(origin.remote)" : origin.name
        rules = origin.rules.compactMap { try? SubjectTransform($0) }
        filters = origin.rules.map { $0.source.isEmpty ? ">" : $0.source }
        let destinations = origin.rules.map { rule in
            rule.destination.isEmpty
                ? ">" : ByteString(bytes: rule.destination.utf8.filter { $0 != 32 })
        }
        description = Array(
            [filters, destinations].map { $0.map(\.utf8).joined(separator: "\u{c}".utf8) }
                .joined(separator: " ".utf8)
        )
        self.isSource = isSource
    }

    /// Returns the most work that the copy of a message needs besides its payload, in bytes.
    func cost(of message: Message) -> Int {
        let subject = message.body.subject?.count ?? 0
        return rules.count * (16 + subject) + (isSource ? 3 * description.count : 0)
    }

    /// Lends the copy of a message to `body`; `origin` is the time at which the origin was created.
    func withCopy<Value>(
        of message: Message,
        origin: Timestamp,
        _ body: (Message) -> Value
    ) -> Value {
        let original = message.body.subject ?? UnsafeRawBufferPointer(start: nil, count: 0)
        let subject = rules.first { $0.matches(original) }?.apply(to: original) ?? Array(original)
        var bytes = subject
        if isSource {
            let value =
                Array("\(name) \(message.sequence) ".utf8) + description + " ".utf8 + original
                + " \(String(origin.rawValue, radix: 36))".utf8
            bytes += NATSHeaders.rewritten(
                message.body.headers,
                dropping: {
                    $0.starts(with: "Nats-Expected-".utf8)
                        || $0.starts(with: "Nats-Stream-Source:".utf8)
                },
                adding: [("Nats-Stream-Source", value)]
            )
        }
        return bytes.withUnsafeBytes { bytes in
            var copy = message
            copy.body.subject = UnsafeRawBufferPointer(rebasing: bytes[..<subject.count])
            if isSource { copy.body.headers = .init(rebasing: bytes[subject.count...]) }
            return body(copy)
        }
    }
}
