import Foundation
import WiberBase
package import WiberManagementAPI

/// Finds a text in the payload or the headers of a message, in time linear in the message's size.
package struct TextMatcher: Sendable {
    /// The parts of a message to search.
    package enum Scope: String, Sendable { case all, payload, headers }

    /// The first occurrence of the text in a message, with a little of what surrounds it.
    package struct Excerpt: Equatable, Sendable {
        /// Whether the text is in a header, and not in the payload.
        package let isInHeader: Bool
        /// `before` starts with an ellipsis, and `match` and `after` end with one, if they are cut.
        package let before, match, after: String
    }

    /// The most bytes of each part of an excerpt.
    private static let lengths = (before: 32, match: 120, after: 120)

    /// The lower case of each character that has two bytes in UTF-8, if that has two bytes too.
    ///
    /// This covers Latin, Greek and Cyrillic letters, and keeps all offsets in a text unchanged.
    private static let lowerCase: [UInt16] = (0..<0x800 as Range<UInt16>).map { code in
        guard let lower = Unicode.Scalar(code)?.properties.lowercaseMapping.unicodeScalars,
            lower.count == 1, let value = lower.first?.value, (0x80..<0x800).contains(value)
        else { return code }
        return UInt16(value)
    }

    private let scope: Scope
    private let ignoresCase: Bool
    private let text: [UInt8]
    /// For each prefix of the text, the length of the longest shorter prefix that is its suffix.
    ///
    /// This is the table of the Knuth-Morris-Pratt algorithm.
    private let borders: [Int]

    /// An empty text matches every message.
    package init(_ wanted: String, in scope: Scope, ignoresCase: Bool) {
        let text = ignoresCase ? Self.lowered(Array(wanted.utf8)) : Array(wanted.utf8)
        var (borders, length) = ([Int](repeating: 0, count: text.count), 0)
        for index in text.indices.dropFirst() {
            while length > 0, text[index] != text[length] { length = borders[length - 1] }
            if text[index] == text[length] { length += 1 }
            borders[index] = length
        }
        (self.scope, self.ignoresCase, self.text, self.borders) = (
            scope, ignoresCase, text, borders
        )
    }

    /// Searches the payload first, and then each header as the line `Name: value`.
    package func excerpt(of message: StoredMessage, payload: [UInt8]) -> Excerpt? {
        if scope != .headers || text.isEmpty, let found = excerpt(in: payload, isHeader: false) {
            return found
        }
        guard scope != .payload else { return nil }
        for line in Self.headerLines(of: message) {
            if let found = excerpt(in: line, isHeader: true) { return found }
        }
        return nil
    }

    private static func headerLines(of message: StoredMessage) -> [[UInt8]] {
        if let block = message.headersBase64.flatMap({ Data(base64Encoded: $0) }) {
            // The first line is the version, `NATS/1.0`.
            return block.split { $0 == 10 || $0 == 13 }.dropFirst().map { Array($0) }
        }
        var headers = message.headers ?? [:]
        // The text protocol stores an ID without the header that NATS clients use for it.
        if let id = message.id, headers[Header.id.description] == nil {
            headers[Header.id.description] = [id]
        }
        return headers.sorted { $0.key < $1.key }.flatMap { name, values in
            values.map { Array("\(name): \($0)".utf8) }
        }
    }

    private func excerpt(in bytes: [UInt8], isHeader: Bool) -> Excerpt? {
        guard let end = matchEnd(in: ignoresCase ? Self.lowered(bytes) : bytes) else { return nil }
        let start = end - text.count
        // A cut moves forward to the start of a character.
        func cut(_ offset: Int, atMost limit: Int) -> Int {
            var offset = min(max(0, offset), limit)
            for _ in 0..<3 where offset < limit && bytes[offset] & 0xC0 == 0x80 { offset += 1 }
            return offset
        }
        func part(_ range: Range<Int>) -> String { String(decoding: bytes[range], as: UTF8.self) }
        let first =
            start > Self.lengths.before ? cut(start - Self.lengths.before, atMost: start) : 0
        let shown = cut(start + Self.lengths.match, atMost: end)
        let last = cut(end + Self.lengths.after, atMost: bytes.count)
        return Excerpt(
            isInHeader: isHeader,
            before: (first > 0 ? "…" : "") + part(first..<start),
            match: part(start..<shown) + (shown < end ? "…" : ""),
            after: part(end..<last) + (last < bytes.count ? "…" : "")
        )
    }

    private func matchEnd(in bytes: [UInt8]) -> Int? {
        var (index, length) = (0, 0)
        while length < text.count {
            guard index < bytes.count else { return nil }
            while length > 0, bytes[index] != text[length] { length = borders[length - 1] }
            if bytes[index] == text[length] { length += 1 }
            index += 1
        }
        return index
    }

    private static func lowered(_ original: [UInt8]) -> [UInt8] {
        var (bytes, index) = (original, 0)
        while index < bytes.count {
            let byte = bytes[index]
            if byte &- UInt8(ascii: "A") < 26 {
                bytes[index] = byte | 0x20
            } else if byte &- 0xC2 < 30, index + 1 < bytes.count, bytes[index + 1] & 0xC0 == 0x80 {
                let code = lowerCase[Int(byte & 0x1F) << 6 | Int(bytes[index + 1] & 0x3F)]
                bytes[index] = 0xC0 | UInt8(code >> 6)
                bytes[index + 1] = 0x80 | UInt8(code & 0x3F)
            }
            index += 1
        }
        return bytes
    }
}
