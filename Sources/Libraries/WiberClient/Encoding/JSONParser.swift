/// Parses the server's JSON (RFC 8259) in one pass.
///
/// `JSONDecoder` can find the type of a value only by trying each type. Its errors would cost far
/// more than the rest of a request.
struct JSONParser {
    /// The size of the largest text that is parsed, which fits a message of 64 MiB in base64.
    private static let sizeMax = 96 << 20
    /// The limits on the memory and on the stack.
    private static let valuesMax = 500_000
    private static let depthMax = 32

    private let bytes: [UInt8]
    private var offset = 0
    private var valueCount = 0

    /// Returns `nil` if the text is invalid or exceeds a limit, or if a number is not finite.
    static func parse(_ bytes: [UInt8]) -> JSON? {
        guard bytes.count <= sizeMax else { return nil }
        var parser = JSONParser(bytes)
        let value = parser.readValue(depth: 0)
        parser.skipSpace()
        return parser.offset == bytes.count ? value : nil
    }

    private init(_ bytes: [UInt8]) { self.bytes = bytes }

    // MARK: Values

    private mutating func readValue(depth: Int) -> JSON? {
        valueCount += 1
        guard valueCount <= Self.valuesMax else { return nil }
        if take("\"") { return readText().map(JSON.text) }
        if take("{") { return depth < Self.depthMax ? readObject(depth: depth + 1) : nil }
        if take("[") { return depth < Self.depthMax ? readArray(depth: depth + 1) : nil }
        switch peek {
        case "t": return takeWord("true") ? JSON.flag(true) : nil
        case "f": return takeWord("false") ? JSON.flag(false) : nil
        case "n": return takeWord("null") ? JSON.null : nil
        case _: return readNumber()
        }
    }

    private mutating func readObject(depth: Int) -> JSON? {
        var fields: [String: JSON] = [:]
        if take("}") { return JSON.object(fields) }
        fields.reserveCapacity(3)
        repeat {
            guard take("\""), let name = readText(), take(":"), let value = readValue(depth: depth)
            else { return nil }
            fields[name] = value
        } while take(",")
        return take("}") ? JSON.object(fields) : nil
    }

    private mutating func readArray(depth: Int) -> JSON? {
        var elements: [JSON] = []
        if take("]") { return JSON.array(elements) }
        repeat {
            guard let value = readValue(depth: depth) else { return nil }
            elements.append(value)
        } while take(",")
        return take("]") ? JSON.array(elements) : nil
    }

    private mutating func readNumber() -> JSON? {
        let start = offset
        if peek == "-" { offset += 1 }
        if peek == "0" {
            offset += 1
        } else if !takeDigits() {
            return nil
        }
        if peek == "." {
            offset += 1
            guard takeDigits() else { return nil }
        }
        if peek == "e" || peek == "E" {
            offset += 1
            if peek == "+" || peek == "-" { offset += 1 }
            guard takeDigits() else { return nil }
        }
        let text = String(decoding: bytes[start..<offset], as: UTF8.self)
        if let number = Int128(text) { return JSON.integer(number) }
        guard let number = Double(text), number.isFinite else { return nil }
        return Int64(exactly: number).map { JSON.integer(Int128($0)) } ?? JSON.real(number)
    }

    // MARK: Strings

    /// Reads the rest of a string after its opening quote.
    private mutating func readText() -> String? {
        var unescaped: [UInt8] = []
        while true {
            let start = offset
            let stop = bytes[start...].firstIndex {
                $0 < 32 || $0 == UInt8(ascii: "\"") || $0 == UInt8(ascii: "\\")
            }
            guard let end = stop, bytes[end] >= 32 else { return nil }
            offset = end + 1
            let isLast = bytes[end] == UInt8(ascii: "\"")
            if isLast, unescaped.isEmpty {
                return String(validating: bytes[start..<end], as: UTF8.self)
            }
            unescaped += bytes[start..<end]
            if isLast { return String(validating: unescaped, as: UTF8.self) }
            guard let letter = readEscape() else { return nil }
            UTF8.encode(letter) { unescaped.append($0) }
        }
    }

    private mutating func readEscape() -> Unicode.Scalar? {
        guard offset < bytes.count else { return nil }
        let letter = peek
        offset += 1
        switch letter {
        case "\"", "\\", "/": return letter
        case "b": return "\u{8}"
        case "f": return "\u{c}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            guard let first = readCodeUnit() else { return nil }
            guard first & 0xfc00 == 0xd800 else { return Unicode.Scalar(first) }
            guard takeWord("\\u"), let second = readCodeUnit(), second & 0xfc00 == 0xdc00 else {
                return nil
            }
            let high: UInt32 = (first & 0x3ff) << 10
            return Unicode.Scalar(0x1_0000 + high + (second & 0x3ff))
        case _: return nil
        }
    }

    private mutating func readCodeUnit() -> UInt32? {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let digit = Character(peek).hexDigitValue else { return nil }
            value = value << 4 | UInt32(digit)
            offset += 1
        }
        return value
    }

    // MARK: Bytes

    /// The next byte, or 0 at the end.
    private var peek: Unicode.Scalar { Unicode.Scalar(offset < bytes.count ? bytes[offset] : 0) }

    private mutating func skipSpace() {
        while peek == " " || peek == "\n" || peek == "\r" || peek == "\t" { offset += 1 }
    }

    /// Skips any space, and then the letter if it is next.
    private mutating func take(_ letter: Unicode.Scalar) -> Bool {
        skipSpace()
        guard peek == letter else { return false }
        offset += 1
        return true
    }

    private mutating func takeWord(_ word: String) -> Bool {
        guard bytes[offset...].starts(with: word.utf8) else { return false }
        offset += word.utf8.count
        return true
    }

    private mutating func takeDigits() -> Bool {
        let start = offset
        while peek >= "0", peek <= "9" { offset += 1 }
        return offset > start
    }
}
