import WiberBase

/// Parses the reply to `HISTORY` without a JSON parser.
///
/// The simulator's payloads need no escaping.
enum HistoryLine {
    private static let sequence = Array("{\"sequence\":".utf8)
    private static let data = Array("\"data\":\"".utf8)

    /// Calls `visit` with the sequence and the payload of each message, in order.
    static func forEachMessage(
        in line: ArraySlice<UInt8>,
        _ visit: (UInt64, ArraySlice<UInt8>) -> Void
    ) {
        var rest = line
        while let start = end(of: sequence, in: rest) {
            var number: UInt64 = 0
            var position = start
            while position < rest.endIndex, (48...57).contains(rest[position]) {
                number = number &* 10 &+ UInt64(rest[position] - 48)
                position += 1
            }
            rest = rest[position...]
            guard let first = end(of: data, in: rest),
                let last = rest[first...].position(of: UInt8(ascii: "\""))
            else { return }
            visit(number, rest[first..<last])
            rest = rest[last...]
        }
    }

    /// The index after the first occurrence of `pattern` in `bytes`.
    private static func end(of pattern: [UInt8], in bytes: ArraySlice<UInt8>) -> Int? {
        var rest = bytes
        while let next = rest.position(of: pattern[0]) {
            if rest[next...].starts(with: pattern) { return next + pattern.count }
            rest = rest[(next + 1)...]
        }
        return nil
    }
}

extension ArraySlice<UInt8> {
    /// Like `firstIndex(of:)`, but examines eight bytes at a time.
    func position(of byte: UInt8) -> Int? {
        withUnsafeBytes { ByteSearch.firstIndex(of: byte, in: $0, from: 0) }.map { startIndex + $0 }
    }

    /// Removes and returns the text before the first space, and removes the space.
    mutating func takeWord() -> String {
        let end = position(of: UInt8(ascii: " ")) ?? endIndex
        defer { self = self[end...].dropFirst() }
        return String(decoding: self[..<end], as: UTF8.self)
    }
}

extension [UInt8] {
    /// Like `elementsEqual`, but without an early exit, so that the compiler can vectorize it.
    func isSame(as other: UnsafeRawBufferPointer) -> Bool {
        count == other.count
            && withUnsafeBytes { own in own.indices.reduce(0) { $0 | (own[$1] ^ other[$1]) } == 0 }
    }
}
