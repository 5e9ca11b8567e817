import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica

/// Lets a source on nats-server notice that its origin was created again
/// (docs/design/copies.md#copies-on-nats-server).
///
/// A stream's identity is its time of creation.
struct StreamIdentities {
    private let groups: GroupTable
    private let meta: MetaStore
    private let reports: TopicReports

    init(_ lower: JetStreamDependencies) {
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        reports = lower.cluster.reports
    }

    /// Returns the request with the stream's identity as the header of its response.
    func identifying(_ request: APIRequest, _ slot: GroupSlot) -> APIRequest {
        guard let created = created(slot) else { return request }
        var request = request
        let header = "\(Header.topicIdentity): \(Self.identity(created))"
        request.responseHeaders = Array("NATS/1.0\r\n\(header)\r\n\r\n".utf8)
        return request
    }

    /// Refuses a source whose position belongs to another stream, so that it starts again.
    ///
    /// A stream that has imported its messages continues the one that it replaces, if it reaches
    /// the position. `horizon` is its next sequence.
    func check(
        _ wanted: ConsumerCreateRequest,
        horizon: Sequence,
        _ slot: GroupSlot
    ) throws(APIError) {
        guard let expected = wanted.sourcing?.identity, !expected.isEmpty else { return }
        guard let created = created(slot) else { throw .unavailable }
        let (identity, topic) = (Self.identity(created), groups[slot].configuration)
        guard expected != identity else { return }
        let hasImported =
            topic.restoredFrom != nil || topic.isMirror
            || reports.firstTime(slot).map { $0 > .zero && $0 < created } == true
        guard hasImported, wanted.configuration.startSequence <= horizon.rawValue else {
            throw APIError(400, 10_225, "consumer's stream identity does not match: \(identity)")
        }
    }

    private func created(_ slot: GroupSlot) -> Timestamp? {
        meta.state.topic(groups[slot].id)?.created
    }

    private static func identity(_ created: Timestamp) -> ByteString {
        ByteString(OriginIdentity.header(for: created))
    }
}
