/// Reads and writes base64 (RFC 4648 §4).
package enum Base64 {
    /// The value of each character, or 255 if it is no digit.
    private static let digits: [UInt8] = (0...UInt8.max).map { character in
        switch character {
        case 65...90: character - 65
        case 97...122: character - 71
        case 48...57: character + 4
        case UInt8(ascii: "+"): 62
        case UInt8(ascii: "/"): 63
        default: 255
        }
    }

    /// Returns the bytes of a padded text, or `nil` if it is malformed.
    package static func decode(_ text: [UInt8]) -> [UInt8]? { text.withUnsafeBytes(decode) }

    /// Decodes borrowed bytes, which may be those of a large message.
    package static func decode(_ text: UnsafeRawBufferPointer) -> [UInt8]? {
        guard text.count.isMultiple(of: 4) else { return nil }
        let padding = text.suffix(2).reversed().prefix { $0 == UInt8(ascii: "=") }.count
        let (length, digits) = (text.count - padding, digits)
        var seen: UInt8 = 0
        let decoded = [UInt8](unsafeUninitializedCapacity: text.count / 4 * 3) { output, count in
            for group in 0..<text.count / 4 {
                var bits: UInt32 = 0
                for index in (4 * group)..<(4 * group + 4) {
                    let digit = index < length ? digits[Int(text[index])] : 0
                    (bits, seen) = (bits << 6 | UInt32(digit), seen | digit)
                }
                output[3 * group] = UInt8(truncatingIfNeeded: bits >> 16)
                output[3 * group + 1] = UInt8(truncatingIfNeeded: bits >> 8)
                output[3 * group + 2] = UInt8(truncatingIfNeeded: bits)
            }
            count = text.count / 4 * 3 - padding
        }
        return seen < 64 ? decoded : nil
    }

    /// Returns the padded text for some bytes.
    package static func encode(_ data: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        data.withUnsafeBytes { append($0, to: &text) }
        return text
    }

    /// Appends the padded text for borrowed bytes.
    package static func append(_ data: UnsafeRawBufferPointer, to bytes: inout [UInt8]) {
        let digits: StaticString =
            "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
        let alphabet = UnsafeBufferPointer(start: digits.utf8Start, count: 64)
        let (start, length) = (bytes.count, (data.count + 2) / 3 * 4)
        // Leave space for the following fields, so that they do not cause a copy of a large value.
        if length > MessageSize.large { bytes.reserveCapacity(start + length + (4 << 10)) }
        bytes.append(contentsOf: repeatElement(UInt8(ascii: "="), count: length))
        bytes.withUnsafeMutableBufferPointer { text in
            var (offset, end) = (0, start)
            while offset < data.count {
                let left = data.count &- offset
                let word =
                    Int(data[offset]) &<< 16 | (left > 1 ? Int(data[offset &+ 1]) &<< 8 : 0)
                    | (left > 2 ? Int(data[offset &+ 2]) : 0)
                text[end] = alphabet[word &>> 18]
                text[end &+ 1] = alphabet[word &>> 12 & 63]
                if left > 1 { text[end &+ 2] = alphabet[word &>> 6 & 63] }
                if left > 2 { text[end &+ 3] = alphabet[word & 63] }
                (offset, end) = (offset &+ 3, end &+ 4)
            }
        }
    }
}
