/// Writes bytes as `%` and two hexadecimal digits.
enum PercentEncoding {
    private static let digits = Array("0123456789ABCDEF".utf8)
    private static let percent = UInt8(ascii: "%")

    static func append(escaping byte: UInt8, to text: inout [UInt8]) {
        text += [percent, digits[Int(byte >> 4)], digits[Int(byte & 15)]]
    }

    /// Appends bytes as printable ASCII, in which only inner spaces remain, and only if `keepsSpaces`.
    static func append(_ bytes: [UInt8], keepsSpaces: Bool = true, to text: inout [UInt8]) {
        for (index, byte) in bytes.enumerated() {
            let isInnerSpace = keepsSpaces && byte == 0x20 && index > 0 && index < bytes.count - 1
            if isInnerSpace || byte > 0x20 && byte < 0x7f && byte != percent {
                text.append(byte)
            } else {
                append(escaping: byte, to: &text)
            }
        }
    }

    /// Returns the byte that an escape at `index` stands for, if there is one.
    static func byte(at index: Int, in text: UnsafeRawBufferPointer) -> UInt8? {
        guard index + 2 < text.count, text[index] == percent,
            let high = digits.firstIndex(of: text[index + 1]),
            let low = digits.firstIndex(of: text[index + 2])
        else { return nil }
        return UInt8(high << 4 | low)
    }

    static func decode(_ slice: Slice<UnsafeRawBufferPointer>) -> [UInt8] {
        let text = UnsafeRawBufferPointer(rebasing: slice)
        var (bytes, index): ([UInt8], Int) = ([], 0)
        while index < text.count {
            let escaped = byte(at: index, in: text)
            bytes.append(escaped ?? text[index])
            index += escaped == nil ? 1 : 3
        }
        return bytes
    }
}
