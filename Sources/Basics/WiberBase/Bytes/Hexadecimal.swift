/// Reads and writes hexadecimal digits.
@usableFromInline
package enum Hexadecimal {
    /// Returns the value of a digit in either case.
    @inlinable package static func value(of digit: UInt8) -> UInt8? {
        switch digit {
        case 0x30...0x39: digit - 0x30
        case 0x41...0x46, 0x61...0x66: (digit | 0x20) - 0x57
        case _: nil
        }
    }

    /// Returns the digit in lower case for a value below 16.
    static func digit(_ value: UInt8) -> UInt8 { value &+ (value < 10 ? 0x30 : 0x57) }

    /// Returns two digits in lower case for each byte.
    package static func encode(_ bytes: [UInt8]) -> [UInt8] {
        [UInt8](unsafeUninitializedCapacity: 2 * bytes.count) { text, count in
            for index in bytes.indices {
                text[2 * index] = digit(bytes[index] >> 4)
                text[2 * index + 1] = digit(bytes[index] & 15)
            }
            count = 2 * bytes.count
        }
    }
}
