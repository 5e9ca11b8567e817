/// A NATS header field, written as `Key:Value` on the command line.
package struct NATSHeaderField: Equatable, Sendable {
    /// The name, which is case-sensitive.
    package var name: String
    /// The value, without leading spaces.
    package var value: String

    /// Parses `Key:Value` or `Key: Value`; `nil` if the text is not a valid header field.
    package init?(_ text: String) {
        guard let colon = text.firstIndex(of: ":") else { return nil }
        let name = text[..<colon]
        let value = text[text.index(after: colon)...].drop { $0 == " " }
        let isName = name.utf8.allSatisfy { $0 > 32 && $0 < 127 }
        guard !name.isEmpty, isName, !value.utf8.contains(13), !value.utf8.contains(10) else {
            return nil
        }
        self.name = String(name)
        self.value = String(value)
    }

    /// Encodes the header block that precedes a payload; empty if there are no fields.
    package static func block(_ fields: [NATSHeaderField]) -> [UInt8] {
        guard !fields.isEmpty else { return [] }
        let lines = fields.map { "\($0.name): \($0.value)\r\n" }.joined()
        return Array("NATS/1.0\r\n\(lines)\r\n".utf8)
    }

    /// Parses a header block, and skips invalid lines.
    package static func fields(of block: UnsafeRawBufferPointer) -> [NATSHeaderField] {
        String(decoding: block, as: UTF8.self).split(separator: "\r\n").dropFirst().compactMap {
            NATSHeaderField(String($0))
        }
    }
}
