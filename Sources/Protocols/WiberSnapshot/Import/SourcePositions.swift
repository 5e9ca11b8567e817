import WiberBase
import WiberConsumer

/// Finds how far a stream has copied each of its sources, from the headers of its messages.
///
/// `Nats-Stream-Source` starts with the origin's name, the sequence there, the filters and the
/// destinations. The positions name no origin topic, so each continues in the one of that name.
struct SourcePositions {
    private struct Source {
        let key: UInt64
        /// The filters and the destinations, as the header has them.
        let rules: [[UInt8]]
    }

    private var sources: [ByteString: [Source]] = [:]
    private(set) var positions = CopyPositions()

    init(_ origins: [TopicConfiguration.Origin]) {
        func list(_ patterns: [ByteString]) -> [UInt8] {
            let parts = patterns.map { $0.isEmpty ? Array(">".utf8) : $0.utf8.filter { $0 != 32 } }
            return Array(parts.joined(separator: [12]))
        }
        for origin in origins {
            let rules = [list(origin.rules.map(\.source)), list(origin.rules.map(\.destination))]
            sources[origin.name, default: []].append(Source(key: origin.key, rules: rules))
        }
    }

    /// Notes the headers of the next message.
    mutating func note(_ headers: UnsafeRawBufferPointer, work: inout Int) {
        guard !sources.isEmpty, let value = NATSHeaders.value(of: .source, in: headers)
        else { return }
        let words = value.split(separator: 32, maxSplits: 4).map { Array($0) }
        guard words.count >= 2, let named = sources[ByteString(bytes: words[0])],
            let sequence = UInt64(String(decoding: words[1], as: UTF8.self)),
            sequence < PortableProgress.numberMax
        else { return }
        work += 512 + named.count * value.count
        let rules = Array(words.dropFirst(2).prefix(2))
        // A destination may contain spaces, so the filters decide if both do not match.
        let source =
            named.first { $0.rules == rules } ?? named.first { $0.rules.first == rules.first }
            ?? (rules.isEmpty ? named.first : nil)
        guard let source else { return }
        positions[source.key] = CopyPosition(next: Sequence(sequence + 1))
    }
}
