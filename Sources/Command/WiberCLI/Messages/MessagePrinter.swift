import Foundation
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
        let output = MessageOutput(self, topic: topic)
        output.add(message)
        output.flush()
    }

    /// Prints a stored message as JSON, with its topic and further fields.
    static func printJSON(
        _ message: StoredMessage,
        of topic: String,
        adding more: JSONObject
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
}
