import WiberBase

/// The rules for the characters of a text, which SQS has from XML 1.0 §2.2 in both encodings.
package enum XMLText {
    /// The bytes with which a forbidden character can start.
    private static let suspects: ByteClass = ByteClass(below: 0x20, 0xef)

    /// Whether a text is UTF-8 without U+FFFE, U+FFFF and controls other than tab, CR and LF.
    package static func isValid(_ text: [UInt8]) -> Bool {
        text.withUnsafeBytes { bytes in
            guard UTF8Check.isValid(bytes) else { return false }
            var index: Int = suspects.endOfRun(in: bytes, from: 0)
            while index < bytes.count, !isForbidden(at: index, bytes) {
                index = suspects.endOfRun(in: bytes, from: index + 1)
            }
            return index == bytes.count
        }
    }

    /// Returns a text in which U+FFFD replaces each invalid character.
    static func repaired(_ text: [UInt8]) -> [UInt8] {
        guard !isValid(text) else { return text }
        var result: [UInt8] = []
        for scalar in String(decoding: text, as: UTF8.self).unicodeScalars {
            let bytes = Array(scalar.utf8)
            result += isValid(bytes) ? bytes : Array("\u{fffd}".utf8)
        }
        return result
    }

    private static func isForbidden(at index: Int, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let byte = bytes[index]
        guard byte >= 0x20 else { return byte != 9 && byte != 10 && byte != 13 }
        return byte == 0xef && bytes[index + 1] == 0xbf && bytes[index + 2] >= 0xbe
    }
}

/// Writes the responses of the query encoding, in which lists and maps have no enclosing element.
struct XMLWriter {
    static let sqsNamespace = "http://queue.amazonaws.com/doc/2012-11-05/"
    private static let escaped: ByteClass = ByteClass(
        UInt8(ascii: "&"),
        UInt8(ascii: "<"),
        UInt8(ascii: ">"),
        13
    )

    private(set) var bytes = Array(#"<?xml version="1.0" encoding="UTF-8"?>"#.utf8)

    mutating func root(
        _ name: ByteString,
        in namespace: String = sqsNamespace,
        _ content: (inout XMLWriter) -> Void
    ) {
        bytes += #"<\#(name) xmlns="\#(namespace)">"#.utf8
        content(&self)
        bytes += "</\(name)>".utf8
    }

    mutating func element(_ name: ByteString, _ content: (inout XMLWriter) -> Void) {
        bytes.appendLiteral("<")
        bytes += name.utf8
        bytes.appendLiteral(">")
        content(&self)
        bytes.appendLiteral("</")
        bytes += name.utf8
        bytes.appendLiteral(">")
    }

    mutating func element(_ name: ByteString, text: [UInt8]) {
        element(name) { $0.escape(XMLText.repaired(text)) }
    }

    mutating func members(_ members: [Shape.Member], of record: Record) {
        for entry in record.entries {
            guard let position = members.position(of: entry.name) else { continue }
            write(entry.value, as: members[position].shape, named: members[position].queryName)
        }
    }

    private mutating func write(_ value: Datum, as shape: Shape, named name: ByteString) {
        switch (value, shape) {
        case (.bytes(let data), .binary): element(name, text: Base64.encode(data))
        case (.bytes(let text), .validText): element(name) { $0.escape(text) }
        case (.bytes(let text), _): element(name, text: text)
        case (.number(let number), _): element(name, text: Array("\(number)".utf8))
        case (.flag(let flag), _): element(name, text: Array("\(flag)".utf8))
        case (.list(let values), .list(let inner)):
            for value in values { write(value, as: inner, named: name) }
        case (.record(let record), .structure(let inner)):
            element(name) { $0.members(inner, of: record) }
        case (.record(let record), .map(let key, let inner)):
            for entry in record.entries {
                element(name) { xml in
                    xml.element(key, text: entry.name.utf8)
                    xml.write(entry.value, as: inner, named: "Value")
                }
            }
        case _: invariant(false, "a result has the shape of its operation")
        }
    }

    private mutating func escape(_ text: [UInt8]) {
        text.withUnsafeBytes { text in
            Self.escaped.copy(text, to: &bytes) { byte, bytes in
                switch byte {
                case UInt8(ascii: "&"): bytes.appendLiteral("&amp;")
                case UInt8(ascii: "<"): bytes.appendLiteral("&lt;")
                case UInt8(ascii: ">"): bytes.appendLiteral("&gt;")
                // A parser would turn a carriage return into a line feed (XML 1.0 §2.11).
                default: bytes.appendLiteral("&#xD;")
                }
            }
        }
    }
}
