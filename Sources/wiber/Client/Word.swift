import ArgumentParser
import WiberBase

/// An argument that the line protocol takes as one word: a topic, a subject, a message id.
struct Word: ExpressibleByArgument, CustomStringConvertible {
    let text: String

    var description: String { text }

    /// Whether it can be no topic's name: those have no dots.
    var isSubject: Bool { text.contains(".") || text == "*" || text == ">" }

    /// Whether it is a valid topic name.
    var isName: Bool { TopicConfiguration.isValidName(text.utf8) }

    /// Whether the text protocol accepts it as a topic or subject.
    ///
    /// NATS allows more characters.
    var fitsTextProtocol: Bool {
        let tokens = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        return text.utf8.count <= 255 && tokens.allSatisfy { TopicConfiguration.isValidName($0) }
    }

    init?(argument: String) {
        let isWord = argument.utf8.allSatisfy { $0 > 32 && $0 != 127 }
        guard isWord, (1...1_024).contains(argument.utf8.count) else { return nil }
        text = argument
    }
}
