import WiberBase

/// Reads the packets that follow a PUBLISH with QoS 0, as long as they differ only in their payload.
///
/// It borrows the input. Any other packet, also an invalid one, is left to ``PacketReader``.
public struct RepeatedPublishes {
    /// The number of packets that were taken.
    public private(set) var count = 0
    /// Their size, in bytes.
    public private(set) var size = 0

    private let first: UInt8
    /// The topic name and the properties, as the first packet has them.
    private let fields: UnsafeRawBufferPointer
    private let following: UnsafeRawBufferPointer
    private let isText: Bool

    /// Continues after `publish`, which was parsed from the first `size` bytes of `input`.
    public init(after publish: Publish, size: Int, in input: UnsafeRawBufferPointer) {
        var start = 2
        while input[start - 1] >= 0x80 { start += 1 }
        first = input[0]
        fields = .init(rebasing: input[start..<(size - publish.payload.count)])
        following = .init(rebasing: input[(publish.qos == .atMostOnce ? size : input.count)...])
        isText = publish.properties.isText == true
    }

    /// Whether another such packet follows.
    public var hasNext: Bool { peek() != nil }

    /// Takes the next packet, and returns its payload if that has at most `lengthMax` bytes.
    public mutating func next(lengthMax: Int) -> UnsafeRawBufferPointer? {
        guard let (payload, packetSize) = peek(), payload.count <= lengthMax,
            !isText || UTF8Check.isValid(payload)
        else { return nil }
        count += 1
        size += packetSize
        return payload
    }

    private func peek() -> (payload: UnsafeRawBufferPointer, size: Int)? {
        let rest = UnsafeRawBufferPointer(rebasing: following[size...])
        guard rest.first == first, let (header, body) = try? PacketReader.layout(of: rest),
            body >= fields.count, header + body <= rest.count,
            rest[header..<(header + fields.count)].elementsEqual(fields)
        else { return nil }
        return (.init(rebasing: rest[(header + fields.count)..<(header + body)]), header + body)
    }
}
