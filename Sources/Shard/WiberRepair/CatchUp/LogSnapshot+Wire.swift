import WiberBase
import WiberLog
import WiberPeerProtocol

extension InstallSnapshot {
    /// The message that carries a group's snapshot.
    init(_ snapshot: LogSnapshot, of group: GroupID, _ term: Term) {
        self.init(
            group: group,
            term: term,
            previousTerm: snapshot.previous.term,
            first: snapshot.first.bytes,
            configuration: snapshot.configuration
        )
    }
}

extension LogSnapshot {
    /// Decodes a received snapshot, or returns `nil` if it is corrupt.
    init?(_ message: InstallSnapshot) {
        guard let first = message.first.withUnsafeBytes({ try? Chunk.decode($0) }),
            first.bytes.count == message.first.count, first.header.group == message.group
        else { return nil }
        var configuration: Chunk?
        if !message.configuration.isEmpty {
            configuration = message.configuration.withUnsafeBytes { try? Chunk.decode($0) }
            guard configuration?.bytes.count == message.configuration.count else { return nil }
        }
        self.init(first: first, previousTerm: message.previousTerm, configuration: configuration)
    }
}
