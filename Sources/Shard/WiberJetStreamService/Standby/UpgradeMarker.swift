import WiberBase
import WiberJetStream

/// A name without a topic, which tells a standby of release 0.2 that it lacks users or job queues.
///
/// That standby reports itself as incomplete if it cannot export a listed name, and shows the error.
/// A refusal of the whole list would also keep it from following the other topics.
enum UpgradeMarker {
    static let name: ByteString = "$UPGRADE"

    /// Returns whether a request is for the first page of such a standby's list.
    static func isRead(by query: StreamListRequest) -> Bool {
        query.listsHidden && !query.wantsVersions && query.offset == 0 && query.after.utf8.isEmpty
    }

    /// Returns the error for a request to a topic that does not exist.
    static func error(forMissing topic: TopicName, _ endpoint: Endpoint) -> APIError {
        guard endpoint == .streamExport, topic == TopicName(name, in: topic.account) else {
            return .streamNotFound
        }
        return APIError(
            400,
            10_003,
            "The primary has stored users or job queues, which this release cannot copy. Upgrade"
                + " the standby to 0.3."
        )
    }
}
