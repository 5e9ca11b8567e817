/// The checksum by which a topic notices that an `Idempotency-Key` returns with another message
/// (docs/design/deduplication.md#reused-keys).
public enum RequestHash {
    private static let digits: StaticString = "0123456789abcdef"

    /// Returns the header block of a request with its hash, for which an increment counts as body.
    public static func adding(
        to headers: [UInt8],
        subject: [UInt8],
        payload: UnsafeRawBufferPointer
    ) -> [UInt8] {
        // The same buffer first holds the text that precedes the body in the hash.
        var block: [UInt8] = []
        block.reserveCapacity(max(subject.count, headers.count) + 48)
        // Neither part can have a line break, so no other request has the same bytes.
        block += subject
        block.appendLiteral("\r\n")
        headers.withUnsafeBytes {
            if let increment = NATSHeaders.value(of: .increment, in: $0) {
                block.appendBytes(increment)
            }
        }
        block.appendLiteral("\r\n")
        let hash: UInt32 = max(1, CRC32C.checksum(payload, from: CRC32C.checksum(block)))
        block.removeAll(keepingCapacity: true)
        block += headers[..<max(0, headers.count - 4)]
        block.startLine(of: .requestHash)
        for position in (0..<(8 - hash.leadingZeroBitCount / 4)).reversed() {
            block.append(digits.utf8Start[Int(hash >> (4 * position)) & 15])
        }
        block.appendLiteral("\r\n\r\n")
        return block
    }

    /// Returns the hash of a message with a client's ID, or zero if it has none.
    public static func of(_ body: MessageBody) -> UInt32 {
        // Most blocks lack even the first letter of the name, which one pass over them shows.
        guard body.id != nil, body.internalID == nil, let headers = body.headers,
            ByteSearch.firstIndex(of: Header.requestHash.utf8[0], in: headers, from: 0) != nil,
            let text = NATSHeaders.value(of: .requestHash, in: headers)
        else { return 0 }
        return UInt32(String(decoding: text, as: UTF8.self), radix: 16) ?? 0
    }
}
