public import WiberBase
import WiberJSON
public import WiberTime

/// Writes a node's replies in the text protocol; every line ends in CR LF.
public enum LineWriter {
    /// Writes `OK <sequence>`, with `duplicate` for a message that was stored before.
    public static func ok(_ sequence: Sequence, isDuplicate: Bool, into bytes: inout [UInt8]) {
        bytes.appendLiteral("OK ")
        bytes.appendDecimal(sequence.rawValue)
        bytes.appendLiteral(isDuplicate ? " duplicate\r\n" : "\r\n")
    }

    /// Writes `ERR <CODE> <text>`, with control characters replaced by spaces.
    public static func error(_ code: ErrorCode, _ text: String, into bytes: inout [UInt8]) {
        bytes.appendLiteral("ERR ")
        bytes.append(contentsOf: code.rawValue.utf8)
        bytes.append(UInt8(ascii: " "))
        for byte in text.utf8 { bytes.append(byte < 32 ? UInt8(ascii: " ") : byte) }
        bytes.appendLiteral("\r\n")
    }

    /// Writes `MSG <topic> <sequence> <time> <text>`.
    public static func message(topic: [UInt8], _ message: Message, into bytes: inout [UInt8]) {
        head(topic: topic, message, into: &bytes)
        escape(message.body.payload, into: &bytes)
        bytes.appendLiteral("\r\n")
    }

    /// Writes `MSG <topic> <sequence> <time> {…}`, with the message as `HISTORY` returns it.
    ///
    /// `subject` is used for a message that was stored without one.
    public static func jsonMessage(
        topic: [UInt8],
        subject: ByteString,
        _ message: Message,
        isLate: Bool? = nil,
        into bytes: inout [UInt8]
    ) {
        head(topic: topic, message, into: &bytes)
        var json = JSONWriter()
        json.object(message, subject: subject, isLate: isLate)
        bytes += json.bytes
        bytes.appendLiteral("\r\n")
    }

    /// Writes `LATE <topic> <sequence>`, which precedes a late message in text format.
    public static func late(topic: [UInt8], _ sequence: Sequence, into bytes: inout [UInt8]) {
        bytes.appendLiteral("LATE ")
        bytes += topic
        bytes += " \(sequence)\r\n".utf8
    }

    /// Writes `CURSOR <topic> <cursor>`.
    public static func cursor(topic: [UInt8], _ cursor: ReorderCursor, into bytes: inout [UInt8]) {
        bytes.appendLiteral("CURSOR ")
        bytes += topic
        bytes += " \(cursor)\r\n".utf8
    }

    private static func head(topic: [UInt8], _ message: Message, into bytes: inout [UInt8]) {
        bytes.appendLiteral("MSG ")
        bytes.append(contentsOf: topic)
        bytes.append(UInt8(ascii: " "))
        bytes.appendDecimal(message.sequence.rawValue)
        bytes.append(UInt8(ascii: " "))
        message.time.appendRFC3339(to: &bytes)
        bytes.append(UInt8(ascii: " "))
    }

    /// Escapes a payload for one line: `\\`, `\n`, `\r`, and `\xHH` for invalid UTF-8.
    static func escape(_ text: UnsafeRawBufferPointer, into bytes: inout [UInt8]) {
        if !ByteSearch.contains(text, where: { $0 < 32 || $0 >= 127 || $0 == UInt8(ascii: "\\") }) {
            return bytes.append(contentsOf: text)
        }
        var offset = 0
        while offset < text.count {
            let byte = text[offset]
            let length = UTF8Check.sequenceLength(text, at: offset)
            switch byte {
            case UInt8(ascii: "\\"): bytes.appendLiteral("\\\\")
            case UInt8(ascii: "\n"): bytes.appendLiteral("\\n")
            case UInt8(ascii: "\r"): bytes.appendLiteral("\\r")
            default:
                if length == 0 {
                    bytes.appendLiteral("\\x")
                    bytes.append(hexDigit(byte >> 4))
                    bytes.append(hexDigit(byte & 15))
                } else {
                    bytes.append(contentsOf: text[offset..<offset + length])
                }
            }
            offset += max(1, length)
        }
    }

    private static func hexDigit(_ value: UInt8) -> UInt8 {
        value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "A") + value - 10
    }

    /// Writes `OK {"commands":[…]}`.
    public static func help(into bytes: inout [UInt8]) {
        let commands: [(String, String)] = [
            ("PING", "Check the connection. Replies PONG."),
            ("PUB <topic> <text>", "Store a message. Replies OK <sequence> once it is durable."),
            ("PUBID <topic> <id> <text>", "Like PUB, but deduplicate by message ID."),
            ("PUBAT <topic> <time> <text>", "Like PUB, with an event time."),
            (
                "SUB <topic> [from] [ORDER <window> [DROP]] [JSON]",
                "Subscribe to new messages, or start at a sequence number. ORDER delivers by"
                    + " event time."
            ),
            ("UNSUB <topic>", "Unsubscribe from a topic."),
            (
                "HISTORY <topic> [from] [limit]",
                "Read stored messages. Use - as from for the newest."
            ),
            ("TOPICS", "List the topics."),
            ("STATS [topic]", "Show statistics for all topics or for one."),
            ("AUTH <user> <password>", "Log in, as the first command. AUTH <token> also works."),
            ("AUTHKEY <nkey> <signature>", "Log in with a signature of the nonce in INFO."),
            ("HELP", "List the commands."),
            ("QUIT", "Close the connection."),
        ]
        bytes.appendLiteral("OK ")
        var json = JSONWriter()
        json.object { json in
            json.array("commands", commands) { json, command in
                json.object { json in
                    json.field("command", command.0)
                    json.field("what", command.1)
                }
            }
        }
        bytes += json.bytes
        bytes.appendLiteral("\r\n")
    }
}
