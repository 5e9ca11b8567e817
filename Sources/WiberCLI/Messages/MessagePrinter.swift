import Foundation
import WiberAdminClient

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
        case .json: Terminal.printJSON(message.fields.merging(["topic": topic]) { $1 })
        case .text:
            // Text shows milliseconds. JSON has all nine digits.
            let time = Terminal.safe(String(message.time.prefix(23))) + "Z"
            let subject = Terminal.safe(message.subject)
            let mark = message.isLate == true ? "LATE  " : ""
            let payload = Self.oneLine(message.payload)
            let line = "\(message.sequence)  \(time)  \(mark)\(subject)  \(payload)"
            let headers = Self.headerLines(message).map { "    " + Terminal.safe($0) }
            Terminal.say(([line] + headers).joined(separator: "\n"))
        }
    }

    /// Prints a message received over core NATS.
    ///
    /// `number` counts from 1.
    func print(_ message: NATSMessage, number: Int) {
        switch self {
        case .raw: Self.write(message.payload + [UInt8(ascii: "\n")])
        case .json: Terminal.printJSON(message.fields)
        case .text:
            let reply = message.reply.map { " (reply to \($0))" } ?? ""
            var lines = ["[#\(number)] \(message.subject)\(reply)"]
            lines += message.headers.map { "\($0.name): \($0.value)" }
            if !message.headers.isEmpty { lines.append("") }
            lines += String(decoding: message.payload, as: UTF8.self).components(separatedBy: "\n")
            Terminal.say(lines.map(Terminal.safe).joined(separator: "\n"))
        }
    }

    /// Writes bytes to standard output as they are.
    ///
    /// Exits with status 1 if that fails.
    static func write(_ bytes: some Collection<UInt8>) {
        do {
            try FileHandle.standardOutput.write(contentsOf: Data(bytes))
        } catch {
            Terminal.printError("wiber: Cannot write to standard output. The output is incomplete.")
            exit(1)
        }
    }

    /// Shows a payload on one line, in Base64 if it is not UTF-8.
    static func oneLine(_ payload: [UInt8]) -> String {
        guard !payload.isEmpty else { return "(empty)" }
        guard let text = String(validating: payload, as: UTF8.self) else {
            return "base64:" + Data(payload).base64EncodedString()
        }
        return text.components(separatedBy: "\n").map(Terminal.safe).joined(separator: "\\n")
    }

    private static func headerLines(_ message: StoredMessage) -> [String] {
        var headers = message.headers ?? [:]
        // The text protocol stores an ID without the header that NATS clients use for it.
        if let id = message.id, headers["Nats-Msg-Id"] == nil { headers["Nats-Msg-Id"] = [id] }
        if let time = message.eventTime, headers[EventTimeArgument.header] == nil {
            headers[EventTimeArgument.header] = [time]
        }
        let lines = headers.sorted { $0.key < $1.key }
            .flatMap { name, values in values.map { "\(name): \($0)" } }
        return lines + (message.headersBase64.map { ["(headers) base64:\($0)"] } ?? [])
    }
}
