import WiberBase

/// A message that a client sends with one request, however often it repeats that request.
final class SentMessage: CustomStringConvertible {
    struct Attribute: Equatable {
        let name: String
        let type: String
        let value: [UInt8]

        var isBinary: Bool { type.hasPrefix("Binary") }
    }

    /// A time in seconds that outlasts a run.
    static let longDelay: UInt64 = 900
    /// Texts that need an escape in a form, in JSON, in XML or in a header.
    private static let pieces = [
        "&", "<a>", "]]>", "&amp;", "\r\n", "\r", "\t", "\"", "\\", "%41", "+", "=", " ", ": ",
        "\u{e9}", "\u{1f600}", "\u{7f}", "plain", String(repeating: "long", count: 40),
    ]

    /// The first word of the body, which no other message has.
    let description: String
    /// The user who sends it through SQS.
    let sender: String?
    private(set) var body: String
    /// Sorted by their names.
    private(set) var attributes: [Attribute] = []
    /// In seconds; `nil` for that of the queue.
    private(set) var delay: UInt64?
    var group: String?
    private(set) var isValid = true
    /// The check that fails if the message is stored, and the reason.
    var ban: (check: SQSCheck, reason: String)?

    init(name: String, sender: String?) {
        description = name
        self.sender = sender
        body = name
    }

    /// Gives the message random contents.
    func vary(_ random: inout RandomSource) {
        body += " " + Self.text(&random)
        group = random.pick([nil, nil, "a", "b", "x.y*>~%"]) ?? nil
        delay = random.chance(perMille: 300) ? random.pick([0, 0, 1, 1, 2, Self.longDelay]) : nil
        for name in ["Nats-Rollup", "Z", "a", "trace.id"] where random.chance(perMille: 250) {
            let type =
                random.pick(["String", "String.a b", "Number", "Binary", "Binary.gif"]) ?? ""
            let value: [UInt8] =
                switch type {
                case "Number": Array("-0\(random.draw(0...999)).50".utf8)
                case "String", "String.a b": Array(Self.text(&random).utf8)
                case _: (0..<random.draw(1...5)).map { _ in UInt8(random.draw(0...255)) }
                }
            attributes.append(Attribute(name: name, type: type, value: value))
        }
    }

    /// Adds a character that SQS does not allow.
    func invalidate() {
        body += " \u{1}"
        isValid = false
        ban = (.contents, "has an invalid character")
    }

    /// The parameters of `SendMessage`.
    var parameters: [SQSValue.Member] {
        var members: [SQSValue.Member] = [("MessageBody", .text(body))]
        if let delay { members.append(("DelaySeconds", .number(delay))) }
        if let group { members.append(("MessageGroupId", .text(group))) }
        // The node must sort the attributes for their checksum.
        let entries = attributes.reversed().map { attribute -> SQSValue.Member in
            let value: SQSValue.Member =
                attribute.isBinary
                ? ("BinaryValue", .binary(attribute.value))
                : ("StringValue", .text(String(decoding: attribute.value, as: UTF8.self)))
            return (attribute.name, .structure([("DataType", .text(attribute.type)), value]))
        }
        guard !entries.isEmpty else { return members }
        return members + [("MessageAttributes", .map("MessageAttribute", entries))]
    }

    /// Returns the attributes that a receive selects with one of `MessageAttributeNames`.
    func attributes(selectedBy selector: String?) -> [Attribute] {
        guard let selector else { return [] }
        guard selector.hasSuffix(".*") else {
            return attributes.filter { selector == "All" || $0.name == selector }
        }
        return attributes.filter { $0.name.hasPrefix(selector.dropLast(2)) }
    }

    var bodyChecksum: String { Self.checksum(of: Array(body.utf8)) }

    /// Returns the checksum that an SDK computes for sorted attributes; `nil` if there are none.
    static func checksum(of attributes: [Attribute]) -> String? {
        func sized(_ bytes: [UInt8]) -> [UInt8] {
            [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: bytes.count >> $0) } + bytes
        }
        var bytes: [UInt8] = []
        for attribute in attributes {
            bytes += sized(Array(attribute.name.utf8)) + sized(Array(attribute.type.utf8))
            bytes.append(attribute.isBinary ? 2 : 1)
            bytes += sized(attribute.value)
        }
        return attributes.isEmpty ? nil : checksum(of: bytes)
    }

    private static func checksum(of bytes: [UInt8]) -> String {
        let digits = Hexadecimal.encode(bytes.withUnsafeBytes(SQSUsers.hashes.md5))
        return String(decoding: digits, as: UTF8.self)
    }

    private static func text(_ random: inout RandomSource) -> String {
        (0..<random.draw(1...4)).compactMap { _ in random.pick(pieces) }.joined()
    }
}
