/// A function call in double braces, such as `{{name()}}`, in the text of a permission rule.
struct Placeholder {
    /// The indices of the call, with its braces.
    let range: Range<Int>
    /// The text between the braces, in lower case and without spaces.
    let call: String

    /// Finds the first placeholder that has both pairs of braces.
    init?(firstIn bytes: ArraySlice<UInt8>) {
        guard let open = Self.pair(of: "{", in: bytes),
            let close = Self.pair(of: "}", in: bytes[open...])
        else { return nil }
        let inner: [UInt8] = bytes[(open + 2)..<close].filter { $0 != 0x20 }
        range = open..<(close + 2)
        call = String(decoding: inner, as: UTF8.self).lowercased()
    }

    /// Whether the bytes contain `{{` or `}}`.
    static func hasBraces(_ bytes: ArraySlice<UInt8>) -> Bool {
        pair(of: "{", in: bytes) != nil || pair(of: "}", in: bytes) != nil
    }

    private static func pair(of brace: Unicode.Scalar, in bytes: ArraySlice<UInt8>) -> Int? {
        let byte = UInt8(ascii: brace)
        return bytes.indices.dropLast().first { bytes[$0] == byte && bytes[$0 + 1] == byte }
    }
}
