import WiberBase
import WiberClientProtocols
import WiberSubject

/// Turns the messages of an origin into those that a mirror or a source stores.
struct OriginRules {
    /// The origin's name, and a space.
    private let name: [UInt8]
    private let rules: [SubjectTransform]
    /// The filters and the destinations, as the header `Nats-Stream-Source` lists them, between spaces.
    private let description: [UInt8]
    private let renames: Bool
    private let isSource: Bool

    /// The patterns of which a subject must match one.
    let filters: [ByteString]

    init(_ origin: TopicConfiguration.Origin, isSource: Bool) {
        name = Array(
            (origin.isRemote ? "\(origin.name):\(origin.remote) " : "\(origin.name) ").utf8
        )
        renames = origin.rules.contains { !$0.destination.isEmpty }
        rules = origin.rules.compactMap { try? SubjectTransform($0) }
        filters = origin.rules.map { $0.source.isEmpty ? ">" : $0.source }
        let destinations = origin.rules.map { rule in
            rule.destination.isEmpty
                ? ">" : ByteString(bytes: rule.destination.utf8.filter { $0 != 32 })
        }
        let lists = [filters, destinations].map {
            Array($0.map(\.utf8).joined(separator: "\u{c}".utf8))
        }
        description = Array(([[]] + lists + [[]]).joined(separator: " ".utf8))
        self.isSource = isSource
    }

    /// The name, the filters and the destinations that `Nats-Stream-Source` has, between spaces.
    var label: [UInt8] { name + description.dropFirst().dropLast() }

    /// Whether every subject matches.
    var copiesAll: Bool { filters.contains(">") }

    /// Returns the most work that the copy of a message needs besides its payload, in bytes.
    func cost(of message: Message) -> Int {
        let subject = message.body.subject?.count ?? 0
        return rules.count * (16 + subject) + (isSource ? 3 * (description.count - 2) : 0)
    }

    /// Lends the copy of a message to `body`; `origin` is the time at which the origin was created.
    func withCopy<Value>(
        of message: Message,
        origin: Timestamp,
        _ body: (Message) -> Value
    ) -> Value {
        let original = message.body.subject ?? UnsafeRawBufferPointer(start: nil, count: 0)
        let renamed = renames ? rules.first { $0.matches(original) }?.apply(to: original) : nil
        var bytes = renamed ?? []
        let length = bytes.count
        if isSource {
            bytes += NATSHeaders.rewritten(
                message.body.headers,
                dropping: { $0.isHeader(.conditions) || $0.isHeader(.source) },
                adding: [(.source, source(message.sequence, original, origin))]
            )
        }
        return bytes.withUnsafeBytes { bytes in
            var copy = message
            copy.body.subject = renamed == nil ? original : .init(rebasing: bytes[..<length])
            if isSource { copy.body.headers = .init(rebasing: bytes[length...]) }
            return body(copy)
        }
    }

    /// Returns the value of `Nats-Stream-Source`, which ends with the origin's identity in base 36.
    private func source(
        _ sequence: Sequence,
        _ subject: UnsafeRawBufferPointer,
        _ origin: Timestamp
    ) -> [UInt8] {
        var value: [UInt8] = []
        value.reserveCapacity(name.count + description.count + subject.count + 40)
        value += name
        value.appendDecimal(sequence.rawValue)
        value += description
        value += subject
        value.append(UInt8(ascii: " "))
        let start = value.count
        var rest = origin.rawValue
        repeat {
            let digit = UInt8(rest % 36)
            value.append(digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10)
            rest /= 36
        } while rest > 0
        value[start...].reverse()
        return value
    }
}
