/// The settings and the state of a bucket.
///
/// A limit of 0 means that there is none. Durations are in nanoseconds.
package struct BucketStatus: Sendable {
    /// The kind of bucket.
    package let kind: BucketKind
    /// The bucket's name.
    package let name: String
    /// The configuration of the stream that stores the bucket.
    let configuration: EncodedObject
    private let info: EncodedObject
    private let state: EncodedObject

    /// Reads a stream's info; `nil` if the stream is not a bucket of this kind.
    init?(_ info: EncodedObject, kind: BucketKind) {
        guard let configuration = info.object("config"), let state = info.object("state"),
            let stream = configuration.text("name"), stream.hasPrefix(kind.streamPrefix)
        else { return nil }
        name = String(stream.dropFirst(kind.streamPrefix.count))
        guard BucketKind.isValidName(name) else { return nil }
        self.kind = kind
        self.configuration = configuration
        self.info = info
        self.state = state
    }

    /// The name of the topic that stores the bucket.
    package var topic: String { kind.streamPrefix + name }
    /// A description for people; empty if there is none.
    package var description: String { configuration.text("description") ?? "" }
    /// The number of revisions that each key keeps.
    package var history: UInt64 { configuration.number("max_msgs_per_subject") ?? 0 }
    /// The age at which a revision or an object is deleted.
    package var timeToLive: UInt64 { configuration.number("max_age") ?? 0 }
    /// How long the marker of an expired key stays.
    package var markerTimeToLive: UInt64 { configuration.number("subject_delete_marker_ttl") ?? 0 }
    /// The size of the largest value, in bytes.
    package var valueSizeMax: UInt64 { configuration.number("max_msg_size") ?? 0 }
    /// The size at which the bucket refuses writes, in bytes.
    package var sizeMax: UInt64 { configuration.number("max_bytes") ?? 0 }
    /// The number of replicas.
    package var replicas: UInt64 { configuration.number("num_replicas") ?? 1 }
    /// Whether the data is compressed on disk.
    package var isCompressed: Bool { configuration.text("compression") == "s2" }
    /// Whether the bucket is read-only.
    package var isSealed: Bool { configuration.flag("sealed") ?? false }
    /// The number of stored messages: revisions and delete markers, or chunks and descriptions.
    package var messages: UInt64 { state.number("messages") ?? 0 }
    /// The size of the stored messages, in bytes.
    package var size: UInt64 { state.number("bytes") ?? 0 }
    /// The sequence of the latest write.
    package var lastRevision: UInt64 { state.number("last_seq") ?? 0 }
    /// When the bucket was created, in RFC 3339.
    package var created: String { info.text("created") ?? "" }
    /// The node that leads the bucket's topic, if one is known.
    package var leader: String? { info.object("cluster")?.text("leader") }

    /// The status as a JSON object, without the settings that have no value.
    package var fields: [String: Any] {
        var fields: [String: Any] = [
            "kind": kind.rawValue, "name": name, "topic": topic, "created": created,
            "replicas": replicas, "compressed": isCompressed, "sealed": isSealed,
            "messages": messages, "bytes": size, "last_revision": lastRevision,
        ]
        let limits = [
            "history": history, "ttl_ms": timeToLive / 1_000_000, "max_bytes": sizeMax,
            "marker_ttl_ms": markerTimeToLive / 1_000_000, "max_value_size": valueSizeMax,
        ]
        for (name, limit) in limits where limit > 0 { fields[name] = limit }
        if !description.isEmpty { fields["description"] = description }
        if let leader { fields["leader"] = leader }
        return fields
    }
}
