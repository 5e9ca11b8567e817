import WiberBase

extension UInt8 {
    /// Whether the byte is an ASCII letter or digit.
    @inlinable public var isAlphanumeric: Bool {
        (0x30...0x39).contains(self) || (0x61...0x7a).contains(self | 0x20)
    }

    /// Whether the byte may be part of a method or of a field's name (RFC 9110 §5.6.2).
    var isToken: Bool { isAlphanumeric || "-!#$%&'*+.^_`|~".utf8.contains(self) }

    /// Whether the byte may be part of a field's value (RFC 9110 §5.5).
    var isFieldText: Bool { self >= 0x20 && self != 0x7f || self == 9 }

    /// The byte in lower case, if it is an ASCII letter.
    public var lowercased: UInt8 { (0x41...0x5a).contains(self) ? self | 0x20 : self }

    /// The value of a hexadecimal digit in either case.
    var hexadecimalValue: UInt8? { Hexadecimal.value(of: self) }
}

extension ArraySlice<UInt8> {
    /// Whether the text equals `name`, ignoring the case of ASCII letters.
    public func isSpelling(of name: StaticString) -> Bool {
        count == name.utf8CodeUnitCount && starts(withSpellingOf: name)
    }

    /// Whether the text starts with `prefix`, ignoring the case of ASCII letters.
    public func starts(withSpellingOf prefix: StaticString) -> Bool {
        let bytes = UnsafeBufferPointer(start: prefix.utf8Start, count: prefix.utf8CodeUnitCount)
        return starts(with: bytes) { $0.lowercased == $1.lowercased }
    }

    /// The text without the spaces and tabs at its ends.
    public var trimmed: Self {
        var text = drop { $0 == 0x20 || $0 == 9 }
        while text.last == 0x20 || text.last == 9 { text = text.dropLast() }
        return text
    }

    /// The number that the text states with 1 to 18 digits, and without a sign.
    public var decimal: UInt64? {
        guard (1...18).contains(count), allSatisfy({ (0x30...0x39).contains($0) }) else {
            return nil
        }
        return reduce(0) { $0 * 10 + UInt64($1 - 0x30) }
    }

    /// The text without its quotes; `nil` if it has none.
    public var unquoted: Self? {
        count >= 2 && first == 0x22 && last == 0x22 ? dropFirst().dropLast() : nil
    }

    /// The start of the text, for an error message.
    public var shown: String { String(decoding: prefix(128), as: UTF8.self) }
}

/// Writes a byte as a mark and two hexadecimal digits, as URLs do with `%` (RFC 3986 §2.1).
public struct Escaping: Sendable {
    /// The escapes of URLs.
    public static let percent = Escaping(mark: UInt8(ascii: "%"))
    /// Escapes that a URL carries unchanged.
    public static let tilde = Escaping(mark: UInt8(ascii: "~"))

    @usableFromInline static let digits = Array("0123456789ABCDEF".utf8)
    @usableFromInline let mark: UInt8

    /// Returns a text in which the mark, and every byte that is not kept, are escaped.
    @inlinable
    public func encode(
        _ text: some Swift.Sequence<UInt8>,
        keeping isKept: (UInt8) -> Bool
    ) -> [UInt8] {
        var encoded: [UInt8] = []
        encoded.reserveCapacity(text.underestimatedCount)
        for byte in text {
            if byte != mark, isKept(byte) {
                encoded.append(byte)
            } else {
                encoded += [mark, Self.digits[Int(byte >> 4)], Self.digits[Int(byte & 15)]]
            }
        }
        return encoded
    }

    /// Returns a text without its escapes; `nil` if one is malformed.
    public func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        guard text.contains(mark) else { return Array(text) }
        var (rest, decoded) = (text, [UInt8]())
        while let byte = rest.popFirst() {
            guard byte == mark else {
                decoded.append(byte)
                continue
            }
            guard let high = rest.popFirst()?.hexadecimalValue,
                let low = rest.popFirst()?.hexadecimalValue
            else { return nil }
            decoded.append(high << 4 | low)
        }
        return decoded
    }
}
