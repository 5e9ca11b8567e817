/// Writes bytes as hexadecimal digits.
package enum Hexadecimal {
    /// Returns two digits in lower case for each byte.
    package static func encode(_ bytes: [UInt8]) -> [UInt8] {
        func digit(_ value: UInt8) -> UInt8 { value < 10 ? value + 0x30 : value + 0x57 }
        var text: [UInt8] = []
        text.reserveCapacity(2 * bytes.count + 4)
        for byte in bytes {
            text.append(digit(byte >> 4))
            text.append(digit(byte & 15))
        }
        return text
    }
}
