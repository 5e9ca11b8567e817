import WiberBase
import WiberTopic

/// The header `Nats-Stream-Source` that a topic has added to its copy of a message.
struct SourceHeader {
    private static let start = Array("\(Header.source): ".utf8)
    /// The lines that a topic with counters adds after it.
    private static let counterLines = [Header.increment, .counterSources]

    /// The origin's name, which a colon follows unless it is in the same account.
    let name: ByteString
    /// The name, the filters and the destinations, as in ``OriginRules/label``.
    let label: [UInt8]
    /// The message's sequence in the origin.
    let sequence: Sequence
    /// The origin's identity, which is its time of creation in this cluster.
    let origin: Timestamp

    /// Reads the header, unless the message has only inherited it.
    ///
    /// No client can publish the header. A republished message or the run of a schedule can have
    /// that of another message, but then other lines follow it.
    init?(_ body: MessageBody) {
        guard let headers = body.headers else { return nil }
        let line = headers.split(separator: UInt8(ascii: "\n")).dropFirst().last { line in
            line.count > 1 && !line.isHeader(among: Self.counterLines)
        }
        guard let line, line.starts(with: Self.start),
            let value = NATSHeaders.value(of: .source, in: headers),
            value.elementsEqual(line.dropFirst(Self.start.count).dropLast())
        else { return nil }
        let words = value.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        guard words.count == 6, let number = UInt64(String(decoding: words[1], as: UTF8.self)),
            number < ImportedMessage.numberEnd - 1,
            let identity = UInt64(String(decoding: words[5], as: UTF8.self), radix: 36)
        else { return nil }
        name = ByteString(bytes: words[0])
        label = Array([words[0], words[2], words[3]].joined(separator: " ".utf8))
        sequence = Sequence(number)
        origin = Timestamp(identity)
    }
}
