import WiberBase

extension UInt8 {
    /// Whether the byte is an ASCII letter or digit.
    @inlinable public var isAlphanumeric: Bool {
        (0x30...0x39).contains(self) || (0x61...0x7a).contains(self | 0x20)
    }

    /// Whether the byte is an ASCII letter, a digit, `_` or `-`.
    public var isInPlainName: Bool {
        isAlphanumeric || self == UInt8(ascii: "_") || self == UInt8(ascii: "-")
    }

    /// Whether the byte may be part of a method or of a field's name (RFC 9110 §5.6.2).
    var isToken: Bool {
        // One bit for each letter, each digit, and each of - ! # $ % & ' * + . ^ _ ` | ~
        let members: UInt64 = self < 64 ? 0x03ff_6cfa_0000_0000 : 0x57ff_ffff_c7ff_fffe
        return self < 128 && members &>> UInt64(self) & 1 == 1
    }

    /// Whether the byte may be part of a field's value (RFC 9110 §5.5).
    var isFieldText: Bool { self >= 0x20 && self != 0x7f || self == 9 }

    /// Whether the byte is a space or a tab.
    var isBlank: Bool { self == 0x20 || self == 9 }

    /// The byte in lower case, if it is an ASCII letter.
    public var lowercased: UInt8 { (0x41...0x5a).contains(self) ? self | 0x20 : self }

    /// The value of a hexadecimal digit in either case.
    var hexadecimalValue: UInt8? { Hexadecimal.value(of: self) }
}

extension ByteClass {
    /// The control characters, of which a field's value can have only the tab.
    static let controls: ByteClass = ByteClass(below: 0x20, 0x7f)
}

extension UnsafeRawBufferPointer {
    /// Whether the text equals `name`, ignoring the case of ASCII letters.
    @inline(__always)
    func isSpelling(of name: StaticString) -> Bool {
        count == name.utf8CodeUnitCount && starts(withSpellingOf: name)
    }

    /// Whether the text starts with `prefix`, ignoring the case of ASCII letters.
    func starts(withSpellingOf prefix: StaticString) -> Bool {
        guard count >= prefix.utf8CodeUnitCount else { return false }
        let expected: UnsafePointer<UInt8> = prefix.utf8Start
        for index in 0..<prefix.utf8CodeUnitCount
        where self[index] != expected[index]
            && self[index].lowercased != expected[index].lowercased
        {
            return false
        }
        return true
    }

    /// Whether the text equals `text` in every byte.
    func isText(_ text: StaticString) -> Bool {
        count == text.utf8CodeUnitCount && starts(withName: text)
    }

    /// The bytes in `range`, counted from zero again.
    func part(_ range: Range<Int>) -> Self { Self(rebasing: self[range]) }

    /// The text without its quotes; `nil` if it has none.
    var unquoted: Self? {
        count >= 2 && first == 0x22 && last == 0x22 ? part(1..<(count - 1)) : nil
    }

    /// The number that the text states with 1 to 18 digits, and without a sign.
    public var decimal: UInt64? {
        guard (1...18).contains(count) else { return nil }
        var number: UInt64 = 0
        for index in 0..<count {
            let digit: UInt8 = self[index] &- UInt8(ascii: "0")
            guard digit < 10 else { return nil }
            number = number * 10 + UInt64(digit)
        }
        return number
    }
}

extension ArraySlice<UInt8> {
    /// Whether the text equals `name`, ignoring the case of ASCII letters.
    public func isSpelling(of name: StaticString) -> Bool {
        withUnsafeBytes { $0.isSpelling(of: name) }
    }

    /// Whether the text starts with `prefix`, ignoring the case of ASCII letters.
    public func starts(withSpellingOf prefix: StaticString) -> Bool {
        withUnsafeBytes { $0.starts(withSpellingOf: prefix) }
    }

    /// Whether the text equals `text` in every byte.
    public func isText(_ text: StaticString) -> Bool { withUnsafeBytes { $0.isText(text) } }

    /// Whether the text starts with the bytes of `prefix`.
    public func starts(withText prefix: StaticString) -> Bool {
        withUnsafeBytes { $0.starts(withName: prefix) }
    }

    /// The text without the spaces and tabs at its ends.
    public var trimmed: Self {
        var text: Self = drop { $0.isBlank }
        while text.last?.isBlank == true { text = text.dropLast() }
        return text
    }

    /// The number that the text states with 1 to 18 digits, and without a sign.
    public var decimal: UInt64? { withUnsafeBytes { $0.decimal } }

    /// The text without its quotes; `nil` if it has none.
    public var unquoted: Self? {
        withUnsafeBytes { $0.unquoted == nil } ? nil : dropFirst().dropLast()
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
        let isPlain: Bool? = text.withContiguousStorageIfAvailable { bytes in
            bytes.allSatisfy { $0 != mark && isKept($0) }
        }
        guard isPlain != true else { return Array(text) }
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
    public func decode(_ text: ArraySlice<UInt8>) -> [UInt8]? { unescaped(text).map { Array($0) } }

    /// The same as ``decode(_:)``, without a copy of a text that has no escapes.
    public func unescaped(_ text: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        let first: Int? = text.withUnsafeBytes { ByteSearch.firstIndex(of: mark, in: $0, from: 0) }
        guard first != nil else { return text }
        return text.withUnsafeBytes { decode($0, space: 0x20) }?[...]
    }

    /// The same as ``decode(_:)``, for a text in which `space` stands for a space, as `+` does in a form.
    public func decode(_ text: UnsafeRawBufferPointer, space: UInt8) -> [UInt8]? {
        let special: ByteClass = ByteClass(mark, space)
        var offset: Int = 0
        let decoded = [UInt8](unsafeUninitializedCapacity: text.count) { output, count in
            while offset < text.count {
                if text[offset] == mark {
                    guard offset + 2 < text.count, let high = text[offset + 1].hexadecimalValue,
                        let low = text[offset + 2].hexadecimalValue
                    else { return }
                    output[count] = high << 4 | low
                    (offset, count) = (offset + 3, count + 1)
                } else if text[offset] == space {
                    output[count] = 0x20
                    (offset, count) = (offset + 1, count + 1)
                } else {
                    let end: Int = special.endOfRun(in: text, from: offset)
                    let rest = UnsafeMutableBufferPointer(rebasing: output[count...])
                    UnsafeMutableRawBufferPointer(rest).copyMemory(from: text.part(offset..<end))
                    (offset, count) = (end, count + end - offset)
                }
            }
        }
        return offset == text.count ? decoded : nil
    }
}
