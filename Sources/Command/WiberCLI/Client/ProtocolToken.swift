import ArgumentParser
import WiberBase

/// An argument that is sent as one protocol token, such as a topic, subject or message ID.
///
/// It has 1 to 1,024 bytes, and no spaces or control characters.
struct ProtocolToken: ExpressibleByArgument, CustomStringConvertible {
    let text: String

    var description: String { text }

    /// Whether it has a dot or is a wildcard, which a topic name cannot.
    var isSubject: Bool { text.utf8.contains(UInt8(ascii: ".")) || text == "*" || text == ">" }

    /// Whether it is a valid topic name.
    var isName: Bool { TopicConfiguration.isValidName(text.utf8) }

    /// Whether it is a name for which a first publish creates a topic.
    var isPlainName: Bool { TopicConfiguration.isPlainName(text.utf8) }

    /// Whether the text protocol accepts it as a topic or subject.
    ///
    /// NATS allows more characters.
    var fitsTextProtocol: Bool {
        if isName { return true }
        let tokens = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        return text.utf8.count <= 255 && tokens.allSatisfy { TopicConfiguration.isPlainName($0) }
    }

    init?(argument: String) {
        let isWord = argument.utf8.allSatisfy { $0 > 32 && $0 != 127 }
        guard isWord, (1...1_024).contains(argument.utf8.count) else { return nil }
        text = argument
    }
}
