public import WiberBase

/// A password, a token or a hash, which prints as `[redacted]` in logs, errors and dumps.
public struct Secret: Equatable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The secret itself.
    public let revealed: ByteString

    /// Wraps the text.
    public init(_ text: some UTF8Text) { revealed = ByteString(text) }

    /// Whether the text has the form `$id$...` of a hash, even of a malformed or unknown one.
    ///
    /// Such a text is never compared as a plain password, or the hash itself would log in.
    public var isHash: Bool { hashID != nil }

    /// The ID of a hash, which has 1 to 32 letters, digits, `-` or `_`.
    var hashID: ByteString? {
        let (bytes, dollar) = (revealed.utf8, UInt8(ascii: "$"))
        guard bytes.first == dollar else { return nil }
        let id: ArraySlice<UInt8> = bytes[1...].prefix { Self.isAlphanumeric($0, or: "-_") }
        guard !id.isEmpty, id.count <= 32, bytes.dropFirst(1 + id.count).first == dollar else {
            return nil
        }
        return ByteString(bytes: id)
    }

    /// Whether a byte is an ASCII letter, a digit, or one of `marks`.
    static func isAlphanumeric(_ byte: UInt8, or marks: String) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5a, 0x61...0x7a: true
        case _: marks.utf8.contains(byte)
        }
    }

    /// Always `[redacted]`.
    public var description: String { "[redacted]" }
    /// A mirror without children.
    public var customMirror: Mirror { Mirror(self, children: []) }
}
