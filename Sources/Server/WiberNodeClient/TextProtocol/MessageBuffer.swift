import Foundation
import WiberBase
package import WiberManagementAPI

/// The output of a command for stored messages, which it collects for one write.
///
/// It is not part of the commands' module, because that is built without optimization.
package struct MessageBuffer {
    private static let escapedInJSON = ByteClass(below: 32, UInt8(ascii: "\""), UInt8(ascii: "\\"))

    private var bytes: [UInt8] = []

    package init() {}

    /// Passes the collected bytes to `write`, if there are any, and forgets them.
    package mutating func flush(to write: ([UInt8]) throws -> Void) rethrows {
        guard !bytes.isEmpty else { return }
        try write(bytes)
        bytes.removeAll(keepingCapacity: true)
    }

    /// Adds a text as it is.
    package mutating func add(_ text: String) { bytes.appendText(text) }

    /// Adds a message's payload and a line feed.
    package mutating func addPayload(_ message: StoredMessage) {
        if let text = message.data { add(text) } else { bytes += message.decodedPayload ?? [] }
        bytes.appendLiteral("\n")
    }

    // MARK: Text

    /// Adds one line for a message, and an indented line for each header.
    package mutating func addText(_ message: StoredMessage) {
        bytes.appendDecimal(message.sequence)
        bytes.appendLiteral("  ")
        // Text shows milliseconds. JSON has all nine digits.
        message.time.withBytes { time in
            let start = UnsafeRawBufferPointer(rebasing: time.prefix(23))
            if Self.isPlain(start) { return bytes.appendBytes(start) }
            add(Self.safe(String(decoding: start, as: UTF8.self)))
        }
        bytes.appendLiteral(message.late == true ? "Z  LATE  " : "Z  ")
        add(Self.safe(message.subject))
        bytes.appendLiteral("  ")
        add(message.data.map(Self.oneLine(text:)) ?? Self.oneLine(message.decodedPayload ?? []))
        bytes.appendLiteral("\n")
        for line in message.headerLines {
            bytes.appendLiteral("    ")
            add(Self.safe(line))
            bytes.appendLiteral("\n")
        }
    }

    /// Adds each text on a line of its own, in a form that cannot control a terminal.
    package mutating func addLines(_ texts: [String]) {
        for text in texts {
            add(Self.safe(text))
            bytes.appendLiteral("\n")
        }
    }

    /// Shows a payload on one line, in Base64 if it is not UTF-8.
    package static func oneLine(_ payload: [UInt8]) -> String {
        String(validating: payload, as: UTF8.self).map(oneLine(text:))
            ?? "base64:" + String(decoding: Base64.encode(payload), as: UTF8.self)
    }

    private static func oneLine(text: String) -> String {
        if text.isEmpty { return "(empty)" }
        if text.withBytes(isPlain) { return text }
        guard text.utf8.contains(UInt8(ascii: "\n")) else { return safe(text) }
        return text.components(separatedBy: "\n").map(safe).joined(separator: "\\n")
    }

    private static func safe(_ text: String) -> String {
        text.withBytes(isPlain) ? text : SafeText.escaped(text, as: .short, keeping: ["\t"])
    }

    private static func isPlain(_ text: UnsafeRawBufferPointer) -> Bool {
        !ByteSearch.contains(text) { $0 &- 0x20 >= 0x5f }
    }

    // MARK: JSON

    /// Adds a message and its topic as one line of JSON.
    package mutating func addJSONLine(_ message: StoredMessage, of topic: String) {
        addFields(of: message)
        bytes.appendLiteral(",\"topic\":")
        addString(topic)
        bytes.appendLiteral("}\n")
    }

    /// Adds a message as an object, whose text is that of the message as a `Document`.
    package mutating func addJSON(_ message: StoredMessage) {
        addFields(of: message)
        bytes.appendLiteral("}")
    }

    /// Opens an object, and adds the fields in the order of their names.
    private mutating func addFields(of message: StoredMessage) {
        bytes.appendLiteral("{")
        addField("\"data\":", message.data)
        addField("\"data_base64\":", message.dataBase64)
        addField("\"event_time\":", message.eventTime)
        if let headers = message.headers { addHeaders(headers) }
        addField("\"headers_base64\":", message.headersBase64)
        addField("\"id\":", message.id)
        if let lamport = message.lamport { addField("\"lamport\":", number: lamport) }
        if let late = message.late {
            bytes.appendLiteral(late ? "\"late\":true," : "\"late\":false,")
        }
        addField("\"sequence\":", number: message.sequence)
        addField("\"subject\":", message.subject)
        addField("\"subject_base64\":", message.subjectBase64)
        bytes.appendLiteral("\"time\":")
        addString(message.time)
    }

    private mutating func addHeaders(_ headers: [String: [String]]) {
        bytes.appendLiteral("\"headers\":{")
        let sorted = headers.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
        for (position, header) in sorted.enumerated() {
            if position > 0 { bytes.appendLiteral(",") }
            addString(header.key)
            bytes.appendLiteral(":[")
            for (position, value) in header.value.enumerated() {
                if position > 0 { bytes.appendLiteral(",") }
                addString(value)
            }
            bytes.appendLiteral("]")
        }
        bytes.appendLiteral("},")
    }

    private mutating func addField(_ key: StaticString, _ text: String?) {
        guard let text else { return }
        bytes.appendLiteral(key)
        addString(text)
        bytes.appendLiteral(",")
    }

    private mutating func addField(_ key: StaticString, number: UInt64) {
        bytes.appendLiteral(key)
        bytes.appendDecimal(number)
        bytes.appendLiteral(",")
    }

    /// Uses the escapes of `JSONEncoder`, which has two short ones more than `JSONWriter`.
    private mutating func addString(_ text: String) {
        bytes.appendLiteral("\"")
        text.withBytes { text in
            Self.escapedInJSON.copy(text, to: &bytes) { byte, bytes in
                bytes.appendLiteral("\\")
                switch byte {
                case 8: bytes.appendLiteral("b")
                case 9: bytes.appendLiteral("t")
                case 10: bytes.appendLiteral("n")
                case 12: bytes.appendLiteral("f")
                case 13: bytes.appendLiteral("r")
                case ..<32: bytes.appendText((byte < 16 ? "u000" : "u00") + String(byte, radix: 16))
                case _: bytes.append(byte)
                }
            }
        }
        bytes.appendLiteral("\"")
    }
}

extension StoredMessage {
    /// The lines `Name: value` of all headers, in the order of their names.
    package var headerLines: [String] {
        if headers == nil, id == nil, eventTime == nil, headersBase64 == nil { return [] }
        let lines = allHeaders.sorted { $0.key < $1.key }
            .flatMap { name, values in values.map { "\(name): \($0)" } }
        return lines + (headersBase64.map { ["(headers) base64:\($0)"] } ?? [])
    }

    /// The headers, with those that stand for the ID and the event time of the text protocol.
    var allHeaders: [String: [String]] {
        var all = headers ?? [:]
        if let id, all[Header.id.description] == nil { all[Header.id.description] = [id] }
        if let eventTime, all[Header.eventTime.description] == nil {
            all[Header.eventTime.description] = [eventTime]
        }
        return all
    }

    /// The bytes in `data_base64`; `nil` if that field is missing or invalid.
    var decodedPayload: [UInt8]? { dataBase64?.withBytes { Base64.decode($0) } }
}

extension String {
    /// Lends the text's UTF-8.
    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) throws -> Value) rethrows -> Value {
        var text = self
        return try text.withUTF8 { try body(UnsafeRawBufferPointer($0)) }
    }
}

extension [UInt8] {
    /// Appends a text's UTF-8.
    mutating func appendText(_ text: String) { text.withBytes { appendBytes($0) } }
}
