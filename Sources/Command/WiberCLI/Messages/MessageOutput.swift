import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// Collects stored messages for standard output, so that many of them need only one write.
///
/// Its user calls ``flush()`` before it waits for more messages, and at the end.
final class MessageOutput {
    private let printer: MessagePrinter
    private let topic: String
    private var buffer = MessageBuffer()

    init(_ printer: MessagePrinter, topic: String) {
        self.printer = printer
        self.topic = topic
    }

    /// Adds the lines of a message.
    func add(_ message: StoredMessage) {
        switch printer {
        case .raw: buffer.addPayload(message)
        case .json: buffer.addJSONLine(message, of: topic)
        case .text: buffer.addText(message)
        }
    }

    /// Adds a message as an element of a JSON array.
    func add(element message: StoredMessage, after prefix: String) {
        buffer.add(prefix)
        buffer.addJSON(message)
    }

    func flush() { buffer.flush(to: Terminal.output) }
}
