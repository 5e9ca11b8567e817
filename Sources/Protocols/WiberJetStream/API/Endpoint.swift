/// A subject of the JetStream protocol that a node answers.
public enum Endpoint: Sendable, CaseIterable {
    case accountInfo
    case streamCreate, streamUpdate, streamDelete, streamNames, streamList, streamPeerRemove
    case streamInfo, streamPurge, streamStepDown, messageGet, messageDelete, streamRedrive
    case consumerCreate, consumerDurableCreate, consumerDelete, consumerInfo, consumerNames
    case consumerList, consumerPause, consumerReset, consumerStepDown
    case pull, acknowledge, flowControl
    case directGet, streamSnapshot, streamRestore, consumerUnpin
    case snapshotAck, restoreChunk
    case consumerUnacked, consumerKeys, consumerRetry, consumerTerminate
    case streamExport, streamImport, streamPromote
    case standbyInfo, standbyChange, standbyClose, standbyUsers
    case jobInfo, jobGet, jobCancel, jobRetry, jobReschedule, jobErase, jobList
    case queueInfo, queuePurge, queueWorkers
    case moveStart, moveList, moveCancel
    case keyInfo, keyPause, keyResume, keyLimit
    case scheduleCreate, scheduleList, schedulePause, scheduleResume, scheduleDelete, scheduleRun

    /// The node that carries out a request.
    public enum Performer: Sendable {
        /// The node that has the client's connection.
        case entryNode
        /// The leader of the stream.
        case leader
        /// The entry node if it has a replica of the stream, and otherwise the leader.
        case replica
    }

    /// The tokens that follow an endpoint's fixed prefix.
    public enum Arguments: Sendable {
        /// No tokens.
        case none
        /// A stream.
        case stream
        /// A stream and a consumer.
        case consumer
        /// A stream, and any number of further tokens.
        case streamAndMore
    }

    /// The effect of a request.
    public enum Kind: Sendable {
        /// It changes nothing.
        case read
        /// It moves messages or the blocks of a backup.
        case transfer
        /// It changes jobs, which is the ordinary work of an application, as a publish is.
        case jobChange
        /// It changes a stream or a consumer, and the audit log records it.
        case admin
    }

    /// The events after which a node sends its own request again, if it has no reply
    /// (docs/design/protocols.md#a-nodes-own-requests).
    public enum Repetition: Sendable {
        /// None, because a late copy could do harm, or because the node answers the request itself.
        case never
        /// A new leader, a lost link or a refusal, because the answer can take long.
        case afterElection
        /// The same, and a second of silence.
        case afterSilence
    }

    /// The description of an endpoint.
    public struct Row: Sendable {
        /// The fixed tokens after `$JS.API.`, or after `$JS.` for a reply subject.
        public let prefix: String
        /// The tokens after the prefix.
        public let arguments: Arguments
        /// The node that carries out a request.
        public let performer: Performer
        /// The effect of a request.
        public let kind: Kind
        /// The response's `type`, between `io.nats.jetstream.api.v1.` and `_response`.
        public let response: String
        /// The events after which a request may be sent again.
        public let repetition: Repetition
        /// Whether the endpoint is Wiber's own for job queues, which no NATS library calls.
        public private(set) var isAboutJobs: Bool = false

        init(
            _ prefix: String,
            _ arguments: Arguments,
            _ performer: Performer,
            _ kind: Kind,
            _ response: String,
            _ repetition: Repetition = .never
        ) {
            self.prefix = prefix
            self.arguments = arguments
            self.performer = performer
            self.kind = kind
            self.response = response
            self.repetition = repetition
        }

        fileprivate var ofQueue: Row {
            var row: Row = self
            row.isAboutJobs = true
            return row
        }
    }

    /// The facts about the endpoint.
    public var row: Row {
        switch self {
        case .accountInfo: Row("INFO", .none, .entryNode, .read, "account_info")
        case .streamCreate: Row("STREAM.CREATE", .stream, .entryNode, .admin, "stream_create")
        case .streamUpdate: Row("STREAM.UPDATE", .stream, .entryNode, .admin, "stream_update")
        case .streamDelete: Row("STREAM.DELETE", .stream, .entryNode, .admin, "stream_delete")
        case .streamNames: Row("STREAM.NAMES", .none, .entryNode, .read, "stream_names")
        case .streamList: Row("STREAM.LIST", .none, .entryNode, .read, "stream_list")
        case .streamPeerRemove:
            Row("STREAM.PEER.REMOVE", .stream, .entryNode, .admin, "stream_remove_peer")
        case .streamInfo: Row("STREAM.INFO", .stream, .leader, .read, "stream_info", .afterElection)
        case .streamPurge: Row("STREAM.PURGE", .stream, .leader, .admin, "stream_purge")
        case .streamStepDown:
            Row("STREAM.LEADER.STEPDOWN", .stream, .leader, .admin, "stream_leader_stepdown")
        case .messageGet:
            Row("STREAM.MSG.GET", .stream, .leader, .read, "stream_msg_get", .afterElection)
        case .messageDelete: Row("STREAM.MSG.DELETE", .stream, .leader, .admin, "stream_msg_delete")
        case .streamRedrive: Row("STREAM.REDRIVE", .stream, .leader, .admin, "stream_redrive")
        case .consumerCreate:
            Row(
                "CONSUMER.CREATE",
                .streamAndMore,
                .leader,
                .admin,
                "consumer_create",
                .afterSilence
            )
        case .consumerDurableCreate:
            Row("CONSUMER.DURABLE.CREATE", .consumer, .leader, .admin, "consumer_create")
        case .consumerDelete: Row("CONSUMER.DELETE", .consumer, .leader, .admin, "consumer_delete")
        case .consumerInfo:
            Row("CONSUMER.INFO", .consumer, .leader, .read, "consumer_info", .afterSilence)
        case .consumerNames:
            Row("CONSUMER.NAMES", .stream, .leader, .read, "consumer_names", .afterSilence)
        case .consumerList:
            Row("CONSUMER.LIST", .stream, .leader, .read, "consumer_list", .afterElection)
        case .consumerPause: Row("CONSUMER.PAUSE", .consumer, .leader, .admin, "consumer_pause")
        case .consumerReset: Row("CONSUMER.RESET", .consumer, .leader, .admin, "consumer_reset")
        case .consumerStepDown:
            Row("CONSUMER.LEADER.STEPDOWN", .consumer, .leader, .admin, "consumer_leader_stepdown")
        case .pull: Row("CONSUMER.MSG.NEXT", .consumer, .leader, .transfer, "")
        case .acknowledge: Row("ACK", .streamAndMore, .leader, .transfer, "", .afterSilence)
        case .flowControl: Row("FC", .streamAndMore, .leader, .transfer, "")
        case .directGet: Row("DIRECT.GET", .streamAndMore, .replica, .read, "", .afterElection)
        case .streamSnapshot: Row("STREAM.SNAPSHOT", .stream, .replica, .admin, "stream_snapshot")
        case .streamRestore: Row("STREAM.RESTORE", .stream, .entryNode, .admin, "stream_restore")
        case .consumerUnpin: Row("CONSUMER.UNPIN", .consumer, .leader, .admin, "consumer_unpin")
        case .consumerUnacked:
            Row("CONSUMER.UNACKED", .consumer, .leader, .read, "consumer_unacked", .afterElection)
        case .consumerKeys:
            Row("CONSUMER.KEYS", .consumer, .leader, .read, "consumer_keys", .afterElection)
        case .consumerRetry:
            Row("CONSUMER.MSG.RETRY", .streamAndMore, .leader, .admin, "consumer_msg_retry")
        case .consumerTerminate:
            Row("CONSUMER.MSG.TERMINATE", .streamAndMore, .leader, .admin, "consumer_msg_terminate")
        case .streamExport: Row("STREAM.EXPORT", .stream, .leader, .transfer, "stream_export")
        case .streamImport: Row("STREAM.IMPORT", .stream, .leader, .admin, "stream_import")
        case .streamPromote: Row("STREAM.PROMOTE", .stream, .entryNode, .admin, "stream_promote")
        case .standbyInfo: Row("STANDBY.INFO", .none, .entryNode, .read, "standby_info")
        case .standbyChange: Row("STANDBY.CHANGE", .none, .entryNode, .admin, "standby_change")
        case .standbyClose: Row("STANDBY.CLOSE", .none, .entryNode, .admin, "standby_close")
        case .standbyUsers: Row("STANDBY.USERS", .none, .entryNode, .admin, "standby_users")
        case .jobInfo:
            Row("JOB.INFO", .streamAndMore, .leader, .read, "job_info", .afterSilence).ofQueue
        case .jobCancel:
            Row("JOB.CANCEL", .streamAndMore, .leader, .jobChange, "job_cancel").ofQueue
        case .jobRetry: Row("JOB.RETRY", .streamAndMore, .leader, .jobChange, "job_retry").ofQueue
        case .jobGet:
            Row("JOB.GET", .streamAndMore, .leader, .read, "job_get", .afterElection).ofQueue
        case .jobReschedule:
            Row("JOB.RESCHEDULE", .streamAndMore, .leader, .jobChange, "job_reschedule").ofQueue
        case .jobErase: Row("JOB.ERASE", .streamAndMore, .leader, .admin, "job_erase").ofQueue
        case .jobList:
            Row("JOB.LIST", .streamAndMore, .leader, .read, "job_list", .afterElection).ofQueue
        case .queueInfo:
            Row("QUEUE.INFO", .stream, .leader, .read, "queue_info", .afterSilence).ofQueue
        case .queuePurge:
            Row("QUEUE.PURGE", .streamAndMore, .leader, .admin, "queue_purge", .afterElection)
                .ofQueue
        case .queueWorkers:
            Row("QUEUE.WORKERS", .stream, .leader, .read, "queue_workers", .afterElection).ofQueue
        case .moveStart:
            Row("QUEUE.MOVE.START", .stream, .leader, .admin, "queue_move_start", .afterSilence)
                .ofQueue
        case .moveList:
            Row("QUEUE.MOVE.LIST", .stream, .leader, .read, "queue_move_list", .afterSilence)
                .ofQueue
        case .moveCancel:
            Row("QUEUE.MOVE.CANCEL", .stream, .leader, .admin, "queue_move_cancel", .afterSilence)
                .ofQueue
        case .keyInfo:
            Row("CONSUMER.KEY.INFO", .consumer, .leader, .read, "consumer_key_info", .afterSilence)
                .ofQueue
        case .keyPause:
            Row("CONSUMER.KEY.PAUSE", .consumer, .leader, .admin, "consumer_key_pause").ofQueue
        case .keyResume:
            Row("CONSUMER.KEY.RESUME", .consumer, .leader, .admin, "consumer_key_resume").ofQueue
        case .keyLimit:
            Row("CONSUMER.KEY.LIMIT", .consumer, .leader, .admin, "consumer_key_limit").ofQueue
        case .scheduleCreate:
            Row("SCHEDULE.CREATE", .consumer, .leader, .admin, "schedule_create").ofQueue
        case .scheduleList:
            Row("SCHEDULE.LIST", .stream, .leader, .read, "schedule_list", .afterSilence).ofQueue
        case .schedulePause:
            Row("SCHEDULE.PAUSE", .consumer, .leader, .admin, "schedule_pause").ofQueue
        case .scheduleResume:
            Row("SCHEDULE.RESUME", .consumer, .leader, .admin, "schedule_resume").ofQueue
        case .scheduleDelete:
            Row("SCHEDULE.DELETE", .consumer, .leader, .admin, "schedule_delete").ofQueue
        case .scheduleRun: Row("SCHEDULE.RUN", .consumer, .leader, .admin, "schedule_run").ofQueue
        case .snapshotAck: Row("SNAPSHOT.ACK", .streamAndMore, .replica, .transfer, "")
        case .restoreChunk: Row("SNAPSHOT.RESTORE", .consumer, .entryNode, .transfer, "")
        }
    }

    /// The effect of a request.
    public var kind: Kind { row.kind }

    /// Whether the audit log records a request.
    public var isAudited: Bool { kind == .admin }

    /// Whether the endpoint changes a stream, a consumer or jobs.
    public var isAdministrative: Bool { kind == .admin || kind == .jobChange }

    /// Whether the replies are messages and statuses instead of JSON.
    public var isDataPath: Bool { self == .pull || isReplySubject }

    /// Whether the node gives the subject to the client, which then is outside `$JS.API.`.
    public var isReplySubject: Bool {
        self == .acknowledge || self == .flowControl || self == .snapshotAck
            || self == .restoreChunk
    }
}
