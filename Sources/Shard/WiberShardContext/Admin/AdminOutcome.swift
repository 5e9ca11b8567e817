/// The result of an ``AdminCommand``.
public enum AdminOutcome: Equatable, Sendable {
    /// The command succeeded.
    ///
    /// After a transfer, the node leads. A move or a drain has only started.
    case done
    /// The command was refused.
    ///
    /// The text gives the reason and the remedy.
    case refused(String)
    /// The command timed out or found no leader, and may still take effect.
    case late(String)
    /// One block of a backup.
    ///
    /// The last block ends the session.
    case block(session: UInt64, [UInt8], isLast: Bool)
    /// The command must be sent to another node.
    case elsewhere(host: String, httpPort: Int)
    /// A JSON document, such as a message.
    case message([UInt8])
    /// The requested item does not exist.
    ///
    /// The text gives the reason.
    case missing(String)
    /// Too many commands are in progress.
    ///
    /// The client may retry.
    case busy(String)
    /// The user's permissions do not allow the command, for the given reason.
    case forbidden(String)

    /// Balancing has ended, but too few nodes may be available for some topics.
    package static func balanced(shortTopics: Int) -> AdminOutcome {
        guard shortTopics > 0 else { return .done }
        return .message(Array(#"{"status":"done","topics_missing_replicas":\#(shortTopics)}"#.utf8))
    }

    /// Balancing is still moving replicas, and the command has to be repeated.
    package static func balancing(movingTopics: Int) -> AdminOutcome {
        .message(Array(#"{"status":"moving","topics_moving":\#(movingTopics)}"#.utf8))
    }
}
