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
    case scheduleCreate, scheduleList, schedulePause, scheduleResume, scheduleDelete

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

    /// The description of an endpoint.
    public struct Row: Sendable {
        /// The fixed tokens after `$JS.API.`, or after `$JS.` for a reply subject.
        public let prefix: String
        /// The tokens after the prefix.
        public let arguments: Arguments
        /// The node that carries out a request.
        public let performer: Performer
        /// The response's `type`, between `io.nats.jetstream.api.v1.` and `_response`.
        public let response: String

        init(_ prefix: String, _ arguments: Arguments, _ performer: Performer, _ response: String) {
            self.prefix = prefix
            self.arguments = arguments
            self.performer = performer
            self.response = response
        }
    }

    /// The endpoint's subject, performer and response type.
    public var row: Row {
        switch self {
        case .accountInfo: Row("INFO", .none, .entryNode, "account_info")
        case .streamCreate: Row("STREAM.CREATE", .stream, .entryNode, "stream_create")
        case .streamUpdate: Row("STREAM.UPDATE", .stream, .entryNode, "stream_update")
        case .streamDelete: Row("STREAM.DELETE", .stream, .entryNode, "stream_delete")
        case .streamNames: Row("STREAM.NAMES", .none, .entryNode, "stream_names")
        case .streamList: Row("STREAM.LIST", .none, .entryNode, "stream_list")
        case .streamPeerRemove: Row("STREAM.PEER.REMOVE", .stream, .entryNode, "stream_remove_peer")
        case .streamInfo: Row("STREAM.INFO", .stream, .leader, "stream_info")
        case .streamPurge: Row("STREAM.PURGE", .stream, .leader, "stream_purge")
        case .streamStepDown:
            Row("STREAM.LEADER.STEPDOWN", .stream, .leader, "stream_leader_stepdown")
        case .messageGet: Row("STREAM.MSG.GET", .stream, .leader, "stream_msg_get")
        case .messageDelete: Row("STREAM.MSG.DELETE", .stream, .leader, "stream_msg_delete")
        case .streamRedrive: Row("STREAM.REDRIVE", .stream, .leader, "stream_redrive")
        case .consumerCreate: Row("CONSUMER.CREATE", .streamAndMore, .leader, "consumer_create")
        case .consumerDurableCreate:
            Row("CONSUMER.DURABLE.CREATE", .consumer, .leader, "consumer_create")
        case .consumerDelete: Row("CONSUMER.DELETE", .consumer, .leader, "consumer_delete")
        case .consumerInfo: Row("CONSUMER.INFO", .consumer, .leader, "consumer_info")
        case .consumerNames: Row("CONSUMER.NAMES", .stream, .leader, "consumer_names")
        case .consumerList: Row("CONSUMER.LIST", .stream, .leader, "consumer_list")
        case .consumerPause: Row("CONSUMER.PAUSE", .consumer, .leader, "consumer_pause")
        case .consumerReset: Row("CONSUMER.RESET", .consumer, .leader, "consumer_reset")
        case .consumerStepDown:
            Row("CONSUMER.LEADER.STEPDOWN", .consumer, .leader, "consumer_leader_stepdown")
        case .pull: Row("CONSUMER.MSG.NEXT", .consumer, .leader, "")
        case .acknowledge: Row("ACK", .streamAndMore, .leader, "")
        case .flowControl: Row("FC", .streamAndMore, .leader, "")
        case .directGet: Row("DIRECT.GET", .streamAndMore, .replica, "")
        case .streamSnapshot: Row("STREAM.SNAPSHOT", .stream, .replica, "stream_snapshot")
        case .streamRestore: Row("STREAM.RESTORE", .stream, .entryNode, "stream_restore")
        case .consumerUnpin: Row("CONSUMER.UNPIN", .consumer, .leader, "consumer_unpin")
        case .consumerUnacked: Row("CONSUMER.UNACKED", .consumer, .leader, "consumer_unacked")
        case .consumerKeys: Row("CONSUMER.KEYS", .consumer, .leader, "consumer_keys")
        case .consumerRetry:
            Row("CONSUMER.MSG.RETRY", .streamAndMore, .leader, "consumer_msg_retry")
        case .consumerTerminate:
            Row("CONSUMER.MSG.TERMINATE", .streamAndMore, .leader, "consumer_msg_terminate")
        case .streamExport: Row("STREAM.EXPORT", .stream, .leader, "stream_export")
        case .streamImport: Row("STREAM.IMPORT", .stream, .leader, "stream_import")
        case .streamPromote: Row("STREAM.PROMOTE", .stream, .entryNode, "stream_promote")
        case .standbyInfo: Row("STANDBY.INFO", .none, .entryNode, "standby_info")
        case .standbyChange: Row("STANDBY.CHANGE", .none, .entryNode, "standby_change")
        case .standbyClose: Row("STANDBY.CLOSE", .none, .entryNode, "standby_close")
        case .standbyUsers: Row("STANDBY.USERS", .none, .entryNode, "standby_users")
        case .jobInfo: Row("JOB.INFO", .streamAndMore, .leader, "job_info")
        case .jobCancel: Row("JOB.CANCEL", .streamAndMore, .leader, "job_cancel")
        case .jobRetry: Row("JOB.RETRY", .streamAndMore, .leader, "job_retry")
        case .jobGet: Row("JOB.GET", .streamAndMore, .leader, "job_get")
        case .jobReschedule: Row("JOB.RESCHEDULE", .streamAndMore, .leader, "job_reschedule")
        case .jobErase: Row("JOB.ERASE", .streamAndMore, .leader, "job_erase")
        case .jobList: Row("JOB.LIST", .streamAndMore, .leader, "job_list")
        case .queueInfo: Row("QUEUE.INFO", .stream, .leader, "queue_info")
        case .queuePurge: Row("QUEUE.PURGE", .streamAndMore, .leader, "queue_purge")
        case .queueWorkers: Row("QUEUE.WORKERS", .stream, .leader, "queue_workers")
        case .moveStart: Row("QUEUE.MOVE.START", .stream, .leader, "queue_move_start")
        case .moveList: Row("QUEUE.MOVE.LIST", .stream, .leader, "queue_move_list")
        case .moveCancel: Row("QUEUE.MOVE.CANCEL", .stream, .leader, "queue_move_cancel")
        case .keyInfo: Row("CONSUMER.KEY.INFO", .consumer, .leader, "consumer_key_info")
        case .keyPause: Row("CONSUMER.KEY.PAUSE", .consumer, .leader, "consumer_key_pause")
        case .keyResume: Row("CONSUMER.KEY.RESUME", .consumer, .leader, "consumer_key_resume")
        case .keyLimit: Row("CONSUMER.KEY.LIMIT", .consumer, .leader, "consumer_key_limit")
        case .scheduleCreate: Row("SCHEDULE.CREATE", .consumer, .leader, "schedule_create")
        case .scheduleList: Row("SCHEDULE.LIST", .stream, .leader, "schedule_list")
        case .schedulePause: Row("SCHEDULE.PAUSE", .consumer, .leader, "schedule_pause")
        case .scheduleResume: Row("SCHEDULE.RESUME", .consumer, .leader, "schedule_resume")
        case .scheduleDelete: Row("SCHEDULE.DELETE", .consumer, .leader, "schedule_delete")
        case .snapshotAck: Row("SNAPSHOT.ACK", .streamAndMore, .replica, "")
        case .restoreChunk: Row("SNAPSHOT.RESTORE", .consumer, .entryNode, "")
        }
    }

    /// Whether the audit log records a request.
    ///
    /// A change of jobs is the ordinary work of an application, as a publish is. An erasure is not.
    public var isAudited: Bool {
        isAdministrative && self != .jobCancel && self != .jobRetry && self != .jobReschedule
    }

    /// Whether the endpoint changes a stream or a consumer.
    public var isAdministrative: Bool {
        switch self {
        case .streamCreate, .streamUpdate, .streamDelete, .streamPeerRemove, .streamPurge,
            .streamStepDown, .messageDelete, .streamRedrive, .streamSnapshot, .streamRestore,
            .consumerCreate, .consumerDurableCreate, .consumerDelete, .consumerPause,
            .consumerReset,
            .consumerStepDown, .consumerUnpin, .consumerRetry, .consumerTerminate, .streamImport,
            .streamPromote, .standbyChange, .standbyClose, .jobCancel, .jobRetry, .queuePurge,
            .keyPause, .keyResume, .keyLimit, .scheduleCreate, .schedulePause, .scheduleResume,
            .scheduleDelete, .standbyUsers, .jobReschedule, .jobErase, .moveStart, .moveCancel:
            true
        case .accountInfo, .streamNames, .streamList, .streamInfo, .messageGet, .consumerInfo,
            .consumerNames, .consumerList, .pull, .acknowledge, .flowControl, .directGet,
            .snapshotAck, .restoreChunk, .consumerUnacked, .consumerKeys, .streamExport,
            .standbyInfo, .jobInfo, .jobGet, .jobList, .queueInfo, .queueWorkers, .keyInfo,
            .scheduleList, .moveList:
            false
        }
    }

    /// Whether the replies are messages and statuses instead of JSON.
    public var isDataPath: Bool { self == .pull || isReplySubject }

    /// Whether the node gives the subject to the client, which then is outside `$JS.API.`.
    public var isReplySubject: Bool {
        self == .acknowledge || self == .flowControl || self == .snapshotAck
            || self == .restoreChunk
    }
}
