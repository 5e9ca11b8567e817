public import WiberBase

/// An error for input that is not valid JSON, or does not have the expected shape.
public struct JSONError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A description of the expected input.
    public var expected: String
    /// The byte offset of the error.
    public var offset: Int

    /// A message such as `expected a string at byte 12`.
    public var description: String { "expected \(expected) at byte \(offset)" }
}

/// A pull parser for JSON (RFC 8259) that builds no tree.
///
/// Every read throws ``JSONError`` if the next value is malformed or has another type.
public struct JSONReader {
    /// The maximum nesting depth of objects and arrays.
    public static let depthMax = 32

    private let bytes: UnsafeRawBufferPointer
    private var offset = 0

    /// Creates a reader that borrows `bytes`.
    public init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Reads an object; `field` gets each name and must read or skip its value.
    public mutating func object(
        _ field: (String, inout JSONReader) throws(JSONError) -> Void
    ) throws(JSONError) {
        guard try openObject() else { return }
        repeat { try field(name(), &self) } while try nextField()
    }

    /// Reads an array; `element` must read or skip one value.
    public mutating func array(
        _ element: (inout JSONReader) throws(JSONError) -> Void
    ) throws(JSONError) {
        guard try openArray() else { return }
        repeat { try element(&self) } while try nextElement()
    }

    /// Reads the start of an object, and returns whether it has a field.
    public mutating func openObject() throws(JSONError) -> Bool {
        try expect(UInt8(ascii: "{"), "an object")
        return try !take(UInt8(ascii: "}"))
    }

    /// Reads a field's name and the colon after it.
    public mutating func name() throws(JSONError) -> String {
        let name = try string()
        try expect(UInt8(ascii: ":"), "a colon")
        return name
    }

    /// Reads a field's name like ``name()``, but borrows it and leaves its escapes as they are.
    public mutating func rawName() throws(JSONError) -> UnsafeRawBufferPointer {
        skipSpace()
        let start = offset
        try skipString()
        let name = UnsafeRawBufferPointer(rebasing: bytes[(start + 1)..<(offset - 1)])
        try expect(UInt8(ascii: ":"), "a colon")
        return name
    }

    /// Moves on after a field's value, and returns `false` at the end of the object.
    public mutating func nextField() throws(JSONError) -> Bool {
        if try take(UInt8(ascii: ",")) { return true }
        try expect(UInt8(ascii: "}"), "the end of an object")
        return false
    }

    /// Reads the start of an array, and returns whether it has an element.
    public mutating func openArray() throws(JSONError) -> Bool {
        try expect(UInt8(ascii: "["), "an array")
        return try !take(UInt8(ascii: "]"))
    }

    /// Moves on after an element, and returns `false` at the end of the array.
    public mutating func nextElement() throws(JSONError) -> Bool {
        if try take(UInt8(ascii: ",")) { return true }
        try expect(UInt8(ascii: "]"), "the end of an array")
        return false
    }

    /// Reads `null` if that is the next value, and returns whether it was.
    public mutating func takeNull() -> Bool { takeWord("null") }

    /// Checks that only whitespace remains.
    public mutating func end() throws(JSONError) {
        skipSpace()
        guard offset == bytes.count else { throw error("the end of the input") }
    }

    /// Reads a Boolean, or returns `nil` for `null`.
    public mutating func flag() throws(JSONError) -> Bool? {
        if takeWord("true") { return true }
        if takeWord("false") { return false }
        if takeWord("null") { return nil }
        throw error("true or false")
    }

    /// Reads an integer, or returns `nil` for `null`.
    public mutating func integer() throws(JSONError) -> Int64? {
        if takeWord("null") { return nil }
        let (magnitude, isNegative) = try wholeNumber()
        guard magnitude <= (isNegative ? Int64.min : Int64.max).magnitude else {
            throw error("a smaller number")
        }
        return Int64(truncatingIfNeeded: isNegative ? 0 &- magnitude : magnitude)
    }

    /// Reads an integer that is not negative, or returns `nil` for `null`.
    public mutating func unsigned() throws(JSONError) -> UInt64? {
        if takeWord("null") { return nil }
        let (magnitude, isNegative) = try wholeNumber()
        guard !isNegative else { throw error("a number that is not negative") }
        return magnitude
    }

    /// Reads a string, or returns `nil` for `null`.
    public mutating func text() throws(JSONError) -> String? {
        if takeWord("null") { return nil }
        return try string()
    }

    /// Reads a string without repairing it, or returns `nil` for `null`.
    ///
    /// The result is invalid UTF-8 if the input is, or if it escapes half of a surrogate pair.
    public mutating func byteString() throws(JSONError) -> ByteString? {
        if takeWord("null") { return nil }
        return ByteString(bytes: try unescaped())
    }

    /// Reads a field's name like ``name()``, but without repairing it.
    public mutating func byteName() throws(JSONError) -> ByteString {
        let name = ByteString(bytes: try unescaped())
        try expect(UInt8(ascii: ":"), "a colon")
        return name
    }

    /// Skips the next value, whatever its type.
    public mutating func skip() throws(JSONError) { try skip(depth: 0) }

    /// Reads a string in standard base64, and returns its bytes; `null` has none.
    public mutating func base64() throws(JSONError) -> [UInt8] {
        // A text without escapes, which can have many megabytes, needs no copy.
        skipSpace()
        let quote = UInt8(ascii: "\"")
        if bytes[offset...].first == quote, let end = bytes[(offset + 1)...].firstIndex(of: quote),
            let decoded = Base64.decode(.init(rebasing: bytes[(offset + 1)..<end]))
        {
            offset = end + 1
            return decoded
        }
        guard let decoded = Base64.decode(try byteString()?.utf8 ?? []) else {
            throw error("base64")
        }
        return decoded
    }

    /// Checks the syntax of the next value, whatever its type, and borrows its text.
    public mutating func rawValue() throws(JSONError) -> UnsafeRawBufferPointer {
        skipSpace()
        let start = offset
        try skip()
        var end = offset
        while Self.isSpace(bytes[end - 1]) { end -= 1 }
        return UnsafeRawBufferPointer(rebasing: bytes[start..<end])
    }

    /// Returns an error at the current position.
    public func error(_ expected: String) -> JSONError {
        JSONError(expected: expected, offset: offset)
    }

    // MARK: Parts

    private mutating func wholeNumber() throws(JSONError) -> (magnitude: UInt64, isNegative: Bool) {
        let start = offset
        guard (try? skipNumber()) != nil else { throw error("a whole number") }
        var value: UInt64 = 0
        let isNegative = bytes[start] == UInt8(ascii: "-")
        for byte in bytes[(isNegative ? start + 1 : start)..<offset] {
            guard Self.isDigit(byte) else { throw error("a whole number") }
            let (product, isOver) = value.multipliedReportingOverflow(by: 10)
            let (sum, isFar) = product.addingReportingOverflow(UInt64(byte - UInt8(ascii: "0")))
            guard !isOver, !isFar else { throw error("a smaller number") }
            value = sum
        }
        return (value, isNegative)
    }

    /// Skips a string, and allocates nothing unless it has an escape.
    private mutating func skipString() throws(JSONError) {
        let start = offset
        try expect(UInt8(ascii: "\""), "a string")
        while let byte = peek, byte >= 32, byte != UInt8(ascii: "\\") {
            offset += 1
            if byte == UInt8(ascii: "\"") { return }
        }
        offset = start
        _ = try string()
    }

    private mutating func skip(depth: Int) throws(JSONError) {
        guard depth < Self.depthMax else { throw error("fewer levels of nesting") }
        skipSpace()
        switch peek {
        case UInt8(ascii: "{"):
            guard try openObject() else { return }
            repeat {
                _ = try rawName()
                try skip(depth: depth + 1)
            } while try nextField()
        case UInt8(ascii: "["):
            try array { (reader) throws(JSONError) in try reader.skip(depth: depth + 1) }
        case UInt8(ascii: "\""): try skipString()
        case UInt8(ascii: "t"), UInt8(ascii: "f"), UInt8(ascii: "n"): _ = try flag()
        default: try skipNumber()
        }
    }

    /// Skips a number and validates its syntax.
    private mutating func skipNumber() throws(JSONError) {
        if peek == UInt8(ascii: "-") { offset += 1 }
        if peek == UInt8(ascii: "0") { offset += 1 } else { try skipDigits() }
        if peek == UInt8(ascii: ".") {
            offset += 1
            try skipDigits()
        }
        if peek == UInt8(ascii: "e") || peek == UInt8(ascii: "E") {
            offset += 1
            if peek == UInt8(ascii: "+") || peek == UInt8(ascii: "-") { offset += 1 }
            try skipDigits()
        }
        guard !(peek.map(Self.isDigit) ?? false) else {
            throw error("a number without a leading zero")
        }
    }

    private mutating func skipDigits() throws(JSONError) {
        let start = offset
        while let byte = peek, Self.isDigit(byte) { offset += 1 }
        guard offset > start else { throw error("a value") }
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        byte >= UInt8(ascii: "0") && byte <= UInt8(ascii: "9")
    }

    private mutating func string() throws(JSONError) -> String {
        // Most strings have no escape, and need no array.
        skipSpace()
        if peek == UInt8(ascii: "\"") {
            let end: Int = ByteClass.escapedInJSON.endOfRun(in: bytes, from: offset + 1)
            if end < bytes.count, bytes[end] == UInt8(ascii: "\"") {
                let text = UnsafeRawBufferPointer(rebasing: bytes[(offset + 1)..<end])
                offset = end + 1
                return String(decoding: text, as: UTF8.self)
            }
        }
        return String(decoding: try unescaped(), as: UTF8.self)
    }

    private mutating func unescaped() throws(JSONError) -> [UInt8] {
        try expect(UInt8(ascii: "\""), "a string")
        var text: [UInt8] = []
        while true {
            let end: Int = ByteClass.escapedInJSON.endOfRun(in: bytes, from: offset)
            text.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[offset..<end]))
            offset = end
            guard let byte = peek else { throw error("the end of a string") }
            offset += 1
            switch byte {
            case UInt8(ascii: "\""): return text
            case UInt8(ascii: "\\"): try escape(&text)
            default: throw error("a printable character")
            }
        }
    }

    private mutating func escape(_ text: inout [UInt8]) throws(JSONError) {
        guard let byte = peek else { throw error("an escape sequence") }
        offset += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): text.append(byte)
        case UInt8(ascii: "b"): text.append(8)
        case UInt8(ascii: "f"): text.append(12)
        case UInt8(ascii: "n"): text.append(10)
        case UInt8(ascii: "r"): text.append(13)
        case UInt8(ascii: "t"): text.append(9)
        case UInt8(ascii: "u"):
            // No UTF-8 contains this byte.
            guard let scalar = Unicode.Scalar(try codePoint()) else { return text.append(0xff) }
            UTF8.encode(scalar) { text.append($0) }
        default: throw error("an escape sequence")
        }
    }

    /// Reads the four digits of a `\u` escape, and the next escape if the two form a surrogate
    /// pair.
    private mutating func codePoint() throws(JSONError) -> UInt32 {
        let first = try hexadecimal()
        guard first & 0xfc00 == 0xd800, offset + 1 < bytes.count,
            bytes[offset] == UInt8(ascii: "\\"), bytes[offset + 1] == UInt8(ascii: "u")
        else { return first }
        let before = offset
        offset += 2
        let second = try hexadecimal()
        guard second & 0xfc00 == 0xdc00 else {
            offset = before
            return first
        }
        return 0x1_0000 + (first & 0x3ff) << 10 + second & 0x3ff
    }

    private mutating func hexadecimal() throws(JSONError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let digit = peek.flatMap(Hexadecimal.value) else {
                throw error("a hexadecimal digit")
            }
            value = value << 4 | UInt32(digit)
            offset += 1
        }
        return value
    }

    private var peek: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func skipSpace() {
        while let byte = peek, Self.isSpace(byte) { offset += 1 }
    }

    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 32 || byte == 9 || byte == 10 || byte == 13
    }

    private mutating func take(_ byte: UInt8) throws(JSONError) -> Bool {
        skipSpace()
        guard peek == byte else { return false }
        offset += 1
        skipSpace()
        return true
    }

    private mutating func expect(_ byte: UInt8, _ what: String) throws(JSONError) {
        skipSpace()
        guard peek == byte else { throw error(what) }
        offset += 1
        if byte != UInt8(ascii: "\"") { skipSpace() }
    }

    private mutating func takeWord(_ word: StaticString) -> Bool {
        skipSpace()
        let count = word.utf8CodeUnitCount
        guard offset + count <= bytes.count,
            (0..<count).allSatisfy({ bytes[offset + $0] == word.utf8Start[$0] })
        else { return false }
        offset += count
        return true
    }
}
