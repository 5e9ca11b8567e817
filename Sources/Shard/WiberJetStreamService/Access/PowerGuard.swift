package import WiberAuth
package import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberShardContext

/// Refuses the JetStream requests that need a `ServerPower` which their user lacks
/// (docs/design/security.md#server-powers).
///
/// Unlike the checks of permissions, it also applies to users that may publish to every subject.
package struct PowerGuard {
    /// The sender of a request.
    package enum Requester {
        /// A client of a cluster without users, which needs no grant.
        case anyone
        /// A client connection in the request's account.
        case user(User)
        /// A client behind a leaf node connection or an import, across which no power holds.
        case indirect
    }

    private let shard: ShardContext
    private let meta: MetaStore
    private let responder: Responder
    private let ackPrefix = Array((Endpoint.acknowledge.subject() + ".").utf8)

    init(_ lower: JetStreamDependencies, _ responder: Responder) {
        shard = lower.shard
        meta = lower.cluster.meta
        self.responder = responder
    }

    /// Answers a request with an error and returns `true`, unless its sender may make it.
    package func refuse(
        _ message: NATSPublish,
        in account: AccountName,
        from requester: () -> Requester
    ) -> Bool {
        // Most requests are acknowledgements, whose subjects are not worth a second parse.
        guard !message.subject.starts(with: ackPrefix),
            let subject = JetStreamSubject(message.subject),
            let power = power(for: subject, message.payload),
            let reason = refusal(of: power, for: subject, by: requester(), in: account)
        else { return false }
        // The router charges for the requests that pass.
        shard.work.charge(formatted: message.payload.count)
        responder.refuse(message, subject.endpoint, in: account, Forbidden(reason + "."))
        return true
    }

    private func refusal(
        of power: ServerPower,
        for subject: JetStreamSubject,
        by requester: Requester,
        in account: AccountName
    ) -> String? {
        switch requester {
        case .anyone: return nil
        case .indirect:
            return "this request cannot cross a leaf node connection or an import. Connect to the"
                + " account directly"
        case .user(let user):
            guard user.has(power) else { return power.requirement }
            // A standby that no longer follows would miss this user's removal.
            guard subject.controlsStandby, user.storedSince != nil, user.role != .admin,
                let role = meta.state.roles[account], role.isFollowing, role.users.areCopies
            else { return nil }
            return "a copied user needs the role admin to control a standby"
        }
    }

    /// The power that a request needs, which a new endpoint must declare here.
    private func power(
        for subject: JetStreamSubject,
        _ payload: UnsafeRawBufferPointer
    ) -> ServerPower? {
        if subject.controlsStandby { return .follow }
        switch subject.endpoint {
        case .streamExport: return .copyTopics
        case .standbyUsers: return .copyUsers
        case .standbyClose: return .close
        case .standbyChange, .streamImport, .streamPromote: return .follow
        case .streamCreate, .streamUpdate:
            // The router refuses a larger request.
            guard payload.count <= RequestRouter.requestBytesMax else { return nil }
            return (try? StandbyOrigin.field.decode(Array(payload))) == nil ? nil : .follow
        case .accountInfo, .streamDelete, .streamNames, .streamList, .streamPeerRemove, .streamInfo,
            .streamPurge, .streamStepDown, .messageGet, .messageDelete, .streamRedrive,
            .consumerCreate, .consumerDurableCreate, .consumerDelete, .consumerInfo, .consumerNames,
            .consumerList, .consumerPause, .consumerReset, .consumerStepDown, .pull, .acknowledge,
            .flowControl, .directGet, .streamSnapshot, .streamRestore, .consumerUnpin, .snapshotAck,
            .restoreChunk, .consumerUnacked, .consumerKeys, .consumerRetry, .consumerTerminate,
            .standbyInfo, .jobInfo, .jobGet, .jobCancel, .jobRetry, .jobReschedule, .jobErase,
            .jobList, .queueInfo, .queuePurge, .queueWorkers, .moveStart, .moveList, .moveCancel,
            .keyInfo, .keyPause, .keyResume, .keyLimit, .scheduleCreate, .scheduleList,
            .schedulePause, .scheduleResume, .scheduleDelete, .scheduleRun:
            return nil
        }
    }
}
