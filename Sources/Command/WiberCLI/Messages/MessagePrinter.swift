import Foundation
import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI
import WiberOperations
import WiberTerminal

import struct WiberClient.Message

/// Prints stored and live messages as text, as JSON, or as bare payloads.
enum MessagePrinter {
    case text
    case json
    /// The payload's bytes and a newline.
    case raw

    init(_ format: OutputFormat, isRaw: Bool = false) {
        self = isRaw ? .raw : format == .json ? .json : .text
    }

    /// Prints a stored message: one line, and an indented line for each header.
    func print(_ message: StoredMessage, of topic: String) {
        switch self {
        case .raw: Self.write(message.payload + [UInt8(ascii: "\n")])
        case .json: Self.printJSON(message, of: topic)
        case .text:
            // Text shows milliseconds. JSON has all nine digits.
            let time = Terminal.safe(String(message.time.prefix(23))) + "Z"
            let subject = Terminal.safe(message.subject)
            let mark = message.late == true ? "LATE  " : ""
            let payload = Self.oneLine(message.payload)
            let line = "\(message.sequence)  \(time)  \(mark)\(subject)  \(payload)"
            let headers = Self.headerLines(message).map { "    " + Terminal.safe($0) }
            Terminal.say(([line] + headers).joined(separator: "\n"))
        }
    }

    /// Prints a stored message as JSON, with its topic and any further fields.
    static func printJSON(
        _ message: StoredMessage,
        of topic: String,
        adding more: JSONObject = JSONObject()
    ) {
        var object = JSONObject(message.json) ?? JSONObject()
        object.set("topic", topic)
        let fields = (object.fields + more.fields).sorted { $0.name < $1.name }
        write(JSONObject(fields: fields).bytes + [UInt8(ascii: "\n")])
    }

    /// Prints a message received over core NATS.
    ///
    /// `number` counts from 1.
    func print(_ message: Message, number: Int) {
        switch self {
        case .raw: Self.write(message.payload.bytes + [UInt8(ascii: "\n")])
        case .json: Terminal.printJSON(Live(message))
        case .text:
            let reply = message.replyTo.map { " (reply to \($0))" } ?? ""
            let headers = message.headers.map { "\($0.name): \($0.value)" }
            var lines = ["[#\(number)] \(message.subject)\(reply)"] + headers
            if !headers.isEmpty { lines.append("") }
            lines += message.payload.text.components(separatedBy: "\n")
            Terminal.say(lines.map(Terminal.safe).joined(separator: "\n"))
        }
    }

    /// Writes bytes to standard output as they are, and exits if that fails.
    static func write(_ bytes: some Collection<UInt8>) { Terminal.output(Array(bytes)) }

    /// Shows a payload on one line, in Base64 if it is not UTF-8.
    static func oneLine(_ payload: [UInt8]) -> String {
        guard !payload.isEmpty else { return "(empty)" }
        guard let text = String(validating: payload, as: UTF8.self) else {
            return "base64:" + Data(payload).base64EncodedString()
        }
        return text.components(separatedBy: "\n").map(Terminal.safe).joined(separator: "\\n")
    }

    /// A core NATS message, with `data_base64` instead of `data` if it is not UTF-8.
    private struct Live: Document {
        let subject: String
        let reply, data, dataBase64: String?
        let headers: [String: [String]]?

        init(_ message: Message) {
            subject = message.subject
            reply = message.replyTo
            headers = message.headers.grouped
            (data, dataBase64) = message.payload.bytes.textOrBase64
        }
    }

    static func headerLines(_ message: StoredMessage) -> [String] {
        var headers = message.headers ?? [:]
        // The text protocol stores an ID without the header that NATS clients use for it.
        if let id = message.id, headers[Header.id.description] == nil {
            headers[Header.id.description] = [id]
        }
        if let time = message.eventTime, headers[Header.eventTime.description] == nil {
            headers[Header.eventTime.description] = [time]
        }
        let lines = headers.sorted { $0.key < $1.key }
            .flatMap { name, values in values.map { "\(name): \($0)" } }
        return lines + (message.headersBase64.map { ["(headers) base64:\($0)"] } ?? [])
    }
}
