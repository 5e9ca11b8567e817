import WiberWire

/// The settings of a new bucket, or the changes to an existing one.
///
/// `nil` keeps the default or the current value. A limit of 0 means that there is none. Durations
/// are in nanoseconds.
package struct BucketSettings: Equatable, Sendable {
    /// The largest history that NATS clients accept.
    package static let historyMax: UInt64 = 64
    private static let duplicateWindow: UInt64 = 120_000_000_000

    /// A description for people.
    package var description: String?
    /// The number of revisions that each key keeps.
    package var history: UInt64?
    /// The age at which a revision or an object is deleted.
    package var timeToLive: UInt64?
    /// How long the marker of an expired key stays.
    package var markerTimeToLive: UInt64?
    /// The size of the largest value, in bytes.
    package var valueSizeMax: UInt64?
    /// The size at which the bucket refuses writes, in bytes.
    package var sizeMax: UInt64?
    /// The number of replicas.
    package var replicas: UInt64?
    /// Whether the data is compressed on disk.
    package var isCompressed: Bool?
    /// Whether the bucket is read-only, which cannot be undone.
    package var isSealed: Bool?

    /// Creates settings that change nothing.
    package init() {}

    /// Whether applying the settings deletes data that the bucket would otherwise keep.
    package func deletesData(of bucket: BucketStatus) -> Bool {
        [(history, bucket.history), (timeToLive, bucket.timeToLive), (sizeMax, bucket.sizeMax)]
            .contains { new, old in new.map { $0 > 0 && (old == 0 || $0 < old) } ?? false }
    }

    /// Returns the stream configuration of a new bucket.
    func json(creating name: String, _ kind: BucketKind) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("name", kind.streamPrefix + name)
            json.array("subjects", kind.subjects(of: name)) { $0.string($1) }
            json.field("discard", "new")
            json.field("allow_rollup_hdrs", true)
            json.field("allow_direct", true)
            guard kind == .keyValue else { return }
            json.field("max_msgs_per_subject", 1 as UInt64)
            json.field("deny_delete", true)
            json.field("allow_msg_ttl", true)
        }
        return self.json(changing: EncodedObject(json.bytes))
    }

    /// Returns a stream configuration with these changes, and with all of its other fields.
    func json(changing configuration: EncodedObject?) -> [UInt8] {
        let changes = EncodedObject(encodedChanges(to: configuration))?.fields ?? []
        let kept = (configuration?.fields ?? []).filter { old in
            !changes.contains { $0.name == old.name }
        }
        var json = JSONWriter()
        json.object { json in
            for (name, value) in kept + changes {
                json.key(name)
                json.rawValue(value)
            }
        }
        return json.bytes
    }

    private func encodedChanges(to configuration: EncodedObject?) -> [UInt8] {
        // The duplicate window may not be longer than the maximum age.
        let window = configuration?.number("duplicate_window") ?? Self.duplicateWindow
        let numbers = [
            ("max_msgs_per_subject", history), ("max_age", timeToLive),
            ("duplicate_window", timeToLive.map { $0 == 0 ? window : min($0, window) }),
            ("subject_delete_marker_ttl", markerTimeToLive), ("max_msg_size", valueSizeMax),
            ("max_bytes", sizeMax), ("num_replicas", replicas),
        ]
        var json = JSONWriter()
        json.object { json in
            for case (let name, let number?) in numbers { json.field(name, number) }
            if let description { json.field("description", description) }
            if let isCompressed { json.field("compression", isCompressed ? "s2" : "none") }
            if let isSealed { json.field("sealed", isSealed) }
        }
        return json.bytes
    }
}
