import WiberBase
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberSettings
import WiberShardContext

extension ShardHost {
    /// Throws `NEEDS_CONFIRMATION` if the changes can delete data of a topic or of its origins.
    func refuseDeletion(by changes: TopicChanges, in name: String) async throws {
        guard let topic = try await currentSettings(of: name) else { return }
        if let action = changes.deletionToConfirm(in: topic) {
            throw APIFailure.needsConfirmation(to: action)
        }
        let kept = changes.applied(to: topic).stream.copying.sources
        try await refuseRelease(by: topic) { !kept.contains($0) }
    }

    /// Returns a topic's settings once this node has applied all committed changes.
    func currentSettings(of name: String) async throws -> TopicConfiguration? {
        let topic = Caller.current.topic(name)
        try await administer(.confirmState, in: topic.account).reply()
        return try await inspect { $0.settings(of: topic) }
    }

    /// Throws `NEEDS_CONFIRMATION` if an origin may keep messages only for a source that changes.
    ///
    /// A source without lag is no exception, because that figure can be stale.
    func refuseRelease(
        by topic: TopicConfiguration,
        isChanged: (TopicConfiguration.Origin) -> Bool
    ) async throws {
        for source in topic.stream.copying.sources where isChanged(source) {
            if source.isRemote {
                // The retention of a topic in another cluster or account is unknown.
                guard source.mode != .passive else { continue }
            } else {
                let name = TopicName(source.name, in: topic.account)
                let origin = try await inspect { $0.settings(of: name) }
                guard origin?.stream.retentionPolicy == .interest else { continue }
            }
            let condition = source.isRemote ? ", if it has interest retention" : ""
            throw APIFailure.needsConfirmation(
                to: "let \(source.fullName) delete the messages that \(topic.name) has not"
                    + " copied\(condition)"
            )
        }
    }
}
