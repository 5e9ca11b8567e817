import WiberClient
import WiberManagementAPI

/// A `MSG <topic> <sequence> <time> <text>` line.
package struct MessageLine: Sendable, Equatable {
    /// The topic's name.
    package var topic: String
    /// The message's position in the topic, from 1.
    package var sequence: UInt64
    /// When the leader accepted the message (RFC 3339).
    package var time: String
    /// The payload in its escaped form.
    package var text: String

    /// Parses a line; `nil` if it is not a `MSG` line.
    package init?(_ line: String) {
        let parts = line.parts(between: " ", maxSplits: 4)
        guard parts.count == 5, parts[0] == "MSG", let sequence = UInt64(parts[2]) else {
            return nil
        }
        topic = parts[1]
        self.sequence = sequence
        time = parts[3]
        text = parts[4]
    }

    /// The payload, with the escapes `\\`, `\n`, `\r` and `\xHH` decoded.
    package var bytes: [UInt8] {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "\\"), let kind = rest.first else {
                bytes.append(byte)
                continue
            }
            switch kind {
            case UInt8(ascii: "n"): bytes.append(10)
            case UInt8(ascii: "r"): bytes.append(13)
            case UInt8(ascii: "\\"): bytes.append(kind)
            case UInt8(ascii: "x"):
                let digits = String(decoding: rest.dropFirst().prefix(2), as: UTF8.self)
                guard digits.count == 2, let value = UInt8(digits, radix: 16) else {
                    bytes.append(byte)
                    continue
                }
                bytes.append(value)
                rest = rest.dropFirst(2)
            case _:
                bytes.append(byte)
                continue
            }
            rest = rest.dropFirst()
        }
        return bytes
    }

    /// A message in the JSON form of `HISTORY`, with `data_base64` if it is not UTF-8.
    package struct Report: Document {
        let topic, time: String
        let sequence: UInt64
        package let data, dataBase64: String?
    }

    /// The message as a document.
    package var report: Report {
        let (text, base64) = bytes.textOrBase64
        return Report(topic: topic, time: time, sequence: sequence, data: text, dataBase64: base64)
    }
}
