public import WiberBase

/// The payload of `STREAM.NAMES` and `STREAM.LIST`.
public struct StreamListRequest: Equatable, Sendable {
    /// The number of streams to skip.
    public var offset: Int64 = 0
    /// Selects the streams that capture a subject that this pattern matches; empty for all.
    public var subject: ByteString = ""
    /// Whether the list includes delay queues and the supervisor of a standby.
    public var listsHidden = false
    /// The name after which the list starts, which unlike an offset misses nothing after a deletion.
    public var after: ByteString = ""
    /// Whether a list of names that includes the hidden topics has the versions of their outlines.
    public var wantsVersions = false
    /// The cursor of an earlier list with versions, after which only the changes are wanted.
    public var cursor: UInt64 = 0

    /// Creates a request for the first page.
    public init() {}

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("offset", \.offset, .signed), Field("subject", \.subject, .text),
            Field("wiber_hidden", \.listsHidden, .flag), Field("wiber_after", \.after, .text),
            Field("wiber_versions", \.wantsVersions, .flag),
            Field("wiber_cursor", \.cursor, .unsigned),
        ]
    )
}

/// The payload of `STREAM.INFO`.
public struct StreamInfoRequest: Equatable, Sendable {
    /// The number of matching subjects to skip.
    public var offset: Int64 = 0
    /// Whether the sequences of deleted messages are listed.
    public var listsDeleted = false
    /// The subjects whose messages are counted; empty for none.
    public var filter: ByteString = ""
    /// Whether the settings must include every committed change, which needs the meta leader.
    public var needsCurrentSettings = false

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("offset", \.offset, .signed), Field("deleted_details", \.listsDeleted, .flag),
            Field("subjects_filter", \.filter, .text),
            Field("wiber_current", \.needsCurrentSettings, .flag),
        ]
    )
}

/// The payload of `STREAM.PURGE`.
public struct StreamPurgeRequest: Equatable, Sendable {
    /// The subjects to purge; empty for all.
    public var filter: ByteString = ""
    /// The first sequence that is not purged; 0 for no bound.
    public var before: UInt64 = 0
    /// The number of the newest matching messages that stay.
    public var keep: UInt64 = 0

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("seq", \.before, .unsigned), Field("filter", \.filter, .text),
            Field("keep", \.keep, .unsigned),
        ]
    )

    /// Reads and checks a payload.
    public static func decode(_ payload: [UInt8]) throws(APIError) -> Self {
        let request = try table.decodeOptional(payload)
        guard request.before == 0 || request.keep == 0 else { throw .badRequest }
        return request
    }
}

/// The payload of `STREAM.MSG.GET`.
public struct MessageGetRequest: Equatable, Sendable {
    /// The message's sequence, or with ``nextSubject`` the first one to consider.
    public var sequence: UInt64 = 0
    /// Selects the newest message that matches.
    public var lastSubject: ByteString = ""
    /// Selects the oldest message that matches.
    public var nextSubject: ByteString = ""
    /// The earliest time of the message.
    public var startTime: Timestamp?
    /// Whether the response leaves out the message's headers.
    public var omitsHeaders = false
    /// The fields that only a direct get may have.
    private var batch: Int64 = 0
    private var bytesMax: Int64 = 0
    private var lastSubjects: [String] = []

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("seq", \.sequence, .unsigned), Field("last_by_subj", \.lastSubject, .text),
            Field("next_by_subj", \.nextSubject, .text),
            Field("start_time", \.startTime, .optional(.time)),
            Field("no_hdr", \.omitsHeaders, .flag), Field("batch", \.batch, .signed),
            Field("max_bytes", \.bytesMax, .signed),
            Field("multi_last", \.lastSubjects, .list(.text)),
        ]
    )

    /// Reads a payload, and checks that it selects a message in exactly one way.
    public static func decode(_ payload: [UInt8]) throws(APIError) -> Self {
        let request = try table.decodeOptional(payload)
        let (isLast, isNext) = (!request.lastSubject.isEmpty, !request.nextSubject.isEmpty)
        let starts = [request.sequence > 0, request.startTime != nil, isLast].count { $0 }
        guard isNext ? starts <= 1 && !isLast : starts == 1, request.batch <= 0,
            request.bytesMax <= 0, request.lastSubjects.isEmpty
        else { throw .badRequest }
        return request
    }
}

/// The payload of `STREAM.MSG.DELETE`.
public struct MessageDeleteRequest: Equatable, Sendable {
    /// The message's sequence, which a valid request has.
    public var sequence: UInt64?
    /// Whether the body may stay on disk.
    public var skipsErasure = false

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [Field("seq", \.sequence, .optional(.unsigned)), Field("no_erase", \.skipsErasure, .flag)]
    )
}

/// The payload of `STREAM.LEADER.STEPDOWN` and `CONSUMER.LEADER.STEPDOWN`.
public struct StepDownRequest: Equatable, Sendable {
    /// The constraints on the next leader.
    public struct Placement: Equatable, Sendable {
        /// The cluster's name; empty for any.
        public var cluster = ""
        /// The node's name; empty for any.
        public var preferred = ""
        /// The tags that the node must have.
        public var tags: [String] = []

        /// Returns whether a node with this name and these tags may lead.
        public func allows(_ node: String, tags own: [String]) -> Bool {
            (preferred.isEmpty || preferred == node) && tags.allSatisfy { own.contains($0) }
        }

        /// Refuses the request if it names another cluster than `own`.
        public func check(cluster own: String) throws(APIError) {
            guard cluster.isEmpty || cluster == own else { throw .otherCluster(than: own) }
        }
    }

    /// The constraints on the next leader.
    public var placement = Placement()

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [Field("placement", \.placement, .object(placementTable))]
    )

    private static let placementTable = FieldTable(
        Placement(),
        [
            Field("cluster", \.cluster, .text),
            Field("tags", \.tags, .list(.text)), Field("preferred", \.preferred, .text),
        ]
    )
}

/// The payload of `STREAM.PEER.REMOVE`.
public struct PeerRemoveRequest: Equatable, Sendable {
    /// The name of the node that gives up its replica.
    public var peer = ""

    /// The request's fields.
    public static let table = FieldTable(Self(), [Field("peer", \.peer, .text)])
}

/// The payload of `STREAM.DELETE`, which must be empty.
public enum StreamDeleteRequest {
    /// Checks that the payload is nothing, `null` or an empty object.
    public static func check(_ payload: [UInt8]) throws(APIError) {
        let text = payload.filter { !" \t\r\n".utf8.contains($0) }
        guard ["", "{}", "null"].contains(where: { $0.utf8.elementsEqual(text) }) else {
            throw .payloadNotEmpty
        }
    }
}
