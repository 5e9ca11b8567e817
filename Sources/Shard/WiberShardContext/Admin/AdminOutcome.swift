public import WiberBase

/// The result of an ``AdminCommand``.
public enum AdminOutcome: Equatable, Sendable {
    /// The command succeeded.
    ///
    /// After a transfer, the node leads. A move or a drain has only started.
    case done
    /// A message is erased, and the text names the copies that may remain.
    case doneWithWarning(String)
    /// A change of users is committed, but these nodes may not have applied it.
    case unconfirmed(nodes: [String])
    /// The command failed, and the text gives the reason and the remedy.
    ///
    /// After the code `UNKNOWN`, it may still take effect.
    case failed(ErrorCode, String)
    /// One block of a backup.
    ///
    /// The last block ends the session.
    case block(session: UInt64, [UInt8], isLast: Bool)
    /// The command must be sent to another node.
    case elsewhere(host: String, httpPort: Int)
    /// A JSON document, such as a message.
    case message([UInt8])

    /// Whether the command succeeded without a result, with or without a warning.
    public var isDone: Bool { if case .doneWithWarning = self { true } else { self == .done } }

    /// Creates the outcome of a refused command.
    package init(_ refusal: CommandRefusal) { self = .failed(refusal.code, refusal.text) }

    /// Whether the command failed because no leader or no disk answered in time.
    public var isLate: Bool {
        guard case .failed(let code, _) = self else { return false }
        return [.unknown, .noLeader, .storage, .unavailable].contains(code)
    }

    /// The text of a failure, unless the command was only late or met too many others.
    public var refusal: String? {
        guard case .failed(let code, let text) = self, !isLate, code != .overloaded else {
            return nil
        }
        return text
    }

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
