package import WiberBase
import WiberMeta
import WiberSubject

/// The topics that a node knows of while it cannot learn whether their creation is committed.
///
/// A restarted node applies the end of its meta log only when it hears from the meta leader. Until
/// then it must not tell publishers that those topics do not exist.
package struct UnconfirmedTopics {
    /// The error text for a publish to an unconfirmed topic.
    package static let refusal =
        "This node cannot reach a majority of the cluster to confirm the topic. The message was"
        + " not stored. Try again when more nodes are up."

    private let inLog: MetaState
    private let isLogComplete: Bool
    private let configured: [TopicConfiguration]

    /// `isLogComplete` says whether `inLog` includes the last entry of the meta log.
    init(inLog: MetaState, isLogComplete: Bool, configured: [TopicConfiguration]) {
        self.inLog = inLog
        self.isLogComplete = isLogComplete
        self.configured = configured
    }

    /// The account's topic that captures `subject`, or an empty name if the node cannot rule one out.
    ///
    /// `isHeard` says that a subscriber got the message. Its reply must not be preceded by an
    /// error about a topic that probably does not exist.
    package func name(
        capturing subject: UnsafeRawBufferPointer,
        in account: AccountName,
        isHeard: Bool
    ) -> ByteString? {
        guard inLog.isFormed else {
            return configured.first { $0.account == account && Self.captures($0, subject) }?.name
        }
        if let group = inLog.group(capturing: ByteString(bytes: subject), in: account) {
            return inLog.topic(group)?.configuration.name
        }
        return isLogComplete || isHeard ? nil : ""
    }

    private static func captures(
        _ topic: TopicConfiguration,
        _ subject: UnsafeRawBufferPointer
    ) -> Bool {
        topic.subjects.contains { pattern in
            Array(pattern.utf8).withUnsafeBytes { Subject.matches($0, subject) }
        }
    }
}
