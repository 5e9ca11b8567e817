/// The errors of the stream and message endpoints.
extension APIError {
    /// The cluster has too few eligible nodes for the stream.
    public static let noPeers = APIError(400, 10_005, "no suitable peers for placement")
    /// The request needs a cluster of several nodes.
    public static let clusterRequired = APIError(
        503,
        10_010,
        "JetStream clustering support required"
    )
    /// The cluster has reached `max_topics`.
    public static let tooManyStreams = APIError(400, 10_027, "maximum number of streams reached")
    /// No message matches.
    public static let messageNotFound = APIError(404, 10_037, "no message found")
    /// The node has no replica of the stream.
    public static let peerNotMember = APIError(400, 10_040, "peer not a member")
    /// A stream with this name has other settings.
    public static let streamNameInUse =
        APIError(400, 10_058, "stream name already in use with a different configuration")
    /// Another stream captures one of the subjects.
    public static let subjectsOverlap = APIError(
        400,
        10_065,
        "subjects overlap with an existing stream"
    )
    /// A single node cannot have several replicas.
    public static let replicasNeedCluster =
        APIError(500, 10_074, "replicas > 1 not supported in non-clustered mode")
    /// No other node can take over a replica.
    public static let peerRemapFailed = APIError(503, 10_075, "peer remap failed")
    /// The stream is sealed.
    public static let streamSealed = APIError(400, 10_109, "invalid operation on sealed stream")
    /// Too many subjects match `subjects_filter` for a list in the console.
    public static let tooManySubjects = APIError(
        500,
        10_117,
        "subject details would exceed maximum allowed"
    )
    /// A request by subject has done nothing, because the index is not ready.
    public static let indexLoading = APIError(
        unavailable.status,
        unavailable.code,
        "the stream's subject index is still loading, and nothing was changed: try again"
    )
    /// A leader has accepted a change, but has not confirmed its end.
    public static let outcomeUnknown = APIError(
        unavailable.status,
        unavailable.code,
        "the request was interrupted, and may take effect in whole or in part: check, or repeat it"
    )
    /// The stream is being restored, or was lost when the cluster was recovered.
    public static let streamOffline = APIError(500, 10_118, "stream is offline")
    /// The stream's name contains a slash or a backslash.
    public static let pathInStreamName = APIError(
        400,
        10_128,
        "Stream name can not contain path separators"
    )
    /// `num_replicas` is negative.
    public static let negativeReplicas = APIError(400, 10_133, "replicas count cannot be negative")
    /// An update changes a stream's mirror, or adds one.
    public static let mirrorChanged =
        APIError(400, 10_055, "stream mirror configuration can not be updated")

    /// The stream cannot be placed, for this reason.
    public static func noPeers(_ reason: String) -> APIError {
        APIError(noPeers.status, noPeers.code, "\(noPeers.text), \(reason)")
    }

    /// A placement names another cluster than `own`.
    public static func otherCluster(than own: String) -> APIError {
        noPeers("this cluster is named \"\(own)\". Use that name in the placement, or none")
    }

    /// The message was already deleted.
    public static func sequenceNotFound(_ sequence: UInt64) -> APIError {
        APIError(400, 10_043, "sequence \(sequence) not found")
    }

    /// The stream could not be deleted.
    public static func streamDeleteFailed(_ text: String) -> APIError {
        APIError(500, 10_050, text)
    }

    /// A stream's settings are invalid, or may not change in this way.
    public static func invalidStream(_ text: String) -> APIError { APIError(500, 10_052, text) }

    /// The message could not be deleted.
    public static func messageDeleteFailed(_ text: String) -> APIError {
        APIError(500, 10_057, text)
    }

    /// The stream could not be updated.
    public static func streamUpdateFailed(_ text: String) -> APIError {
        APIError(500, 10_069, text)
    }

    /// The stream could not be purged.
    public static func purgeFailed(_ text: String) -> APIError { APIError(500, 10_110, text) }

    /// A pedantic request leaves a setting to the server.
    static func pedantic(_ text: String) -> APIError {
        APIError(400, 10_157, "pedantic mode: \(text)")
    }
}
