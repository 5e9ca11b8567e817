/// A map from keys to values that the cluster stores, in the format that all NATS clients share.
///
/// ```swift
/// let config = try await client.jetStream.createKeyValueStore(.init(name: "config", history: 5))
/// try await config.put("theme", "dark")
/// try await config.put("users.ada", .json(profile))
/// let theme = try await config.get("theme")?.value.text
/// ```
///
/// A key has up to 1,024 letters, digits, `-`, `/`, `_` or `=`, with single dots between its parts.
/// In a pattern, `*` stands for one part, and a final `>` for the rest.
///
/// Every write gets a revision, which a later write can name as its condition. Reads go to the
/// leader, so they see every acknowledged write. A write is never sent again once it may be stored:
/// check ``WiberError/mayBeStored`` after a failure.
public struct KeyValueStore: Sendable {
    private static let keyLengthMax = 1_024
    static let deleteMarker: Headers = ["KV-Operation": "DEL"]

    /// The bucket that stores the keys, which has the status and the configuration.
    public let bucket: Bucket

    /// Sets a key's value, and returns the new revision.
    ///
    /// - Throws: ``WiberError/Code/tooLarge`` or ``WiberError/Code/full`` at the bucket's limits.
    @discardableResult
    public func put(_ key: String, _ value: Payload) async throws -> UInt64 {
        try await bucket.store(value, on: try subject(key))
    }

    /// Sets the value of a key that does not exist, and returns the new revision.
    ///
    /// Of several clients that create the same key, exactly one succeeds. The revision expires
    /// after `timeToLive`, which is at least one second.
    ///
    /// - Throws: ``WiberError/Code/alreadyExists`` if the key has a value.
    @discardableResult
    public func create(
        _ key: String,
        _ value: Payload,
        timeToLive: Duration? = nil
    ) async throws -> UInt64 {
        try await bucket.retryingConflicts {
            let last = try await revision(ofAbsent: key)
            return try await bucket.store(value, on: try subject(key)) { options in
                options.expectedLastSubjectSequence = last
                options.timeToLive = timeToLive
            }
        }
    }

    /// Sets a key's value if its latest revision is `revision`, and returns the new revision.
    ///
    /// - Throws: ``WiberError/Code/conflict`` if the key has another revision.
    @discardableResult
    public func update(_ key: String, _ value: Payload, revision: UInt64) async throws -> UInt64 {
        try await write(key, value, revision: revision)
    }

    /// Deletes a key but keeps its history, and returns the revision of the delete marker.
    ///
    /// - Throws: ``WiberError/Code/conflict`` if `revision` is given, and the key has another one.
    @discardableResult
    public func delete(_ key: String, revision: UInt64? = nil) async throws -> UInt64 {
        try await write(key, "", headers: Self.deleteMarker, revision: revision)
    }

    /// Deletes a key and its history, and returns the revision of the marker that replaces them.
    ///
    /// The marker expires after `markerTimeToLive`, which is at least one second.
    @discardableResult
    public func purge(_ key: String, markerTimeToLive: Duration? = nil) async throws -> UInt64 {
        try await bucket.store("", on: try subject(key), headers: ["KV-Operation": "PURGE"]) {
            $0.rollup = .subject
            $0.timeToLive = markerTimeToLive
        }
    }

    /// Removes the history of all deleted keys, and returns the number of these keys.
    ///
    /// A delete marker that is younger than `age` stays, so that a watcher that is behind still
    /// sees it. With `.zero`, no marker stays.
    @discardableResult
    public func compact(keepingMarkersFor age: Duration = .seconds(1_800)) async throws -> Int {
        let markers = try await latestEntries(matching: ">", includesValues: false) {
            $0.operation == .put ? nil : $0
        }
        let now = UnixTime.now.nanoseconds
        for marker in markers {
            let elapsed = Duration.nanoseconds(now - min(now, marker.time.nanoseconds))
            // The bound protects a value that is written meanwhile.
            let end = min(marker.revision, .max - 1) + (elapsed >= age ? 1 : 0)
            try await bucket.purge(try subject(marker.key), before: end)
        }
        return markers.count
    }

    private func write(
        _ key: String,
        _ value: Payload,
        headers: Headers = [:],
        revision: UInt64?
    ) async throws -> UInt64 {
        do {
            return try await bucket.store(value, on: try subject(key), headers: headers) {
                $0.expectedLastSubjectSequence = revision
            }
        } catch let error as WiberError where error.code == .conflict {
            guard let revision else { throw error }
            throw error.reworded(Self.conflict(key, revision: revision))
        }
    }

    static func conflict(_ key: String, revision: UInt64) -> String {
        "The latest revision of key \(key) is not \(revision), so nothing was changed."
            + " Read the key again, then retry with its revision."
    }

    /// Returns the revision of a deleted key's marker, or 0, and throws if the key has a value.
    func revision(ofAbsent key: String) async throws -> UInt64 {
        guard let last = try await latest(key) else { return 0 }
        guard last.operation != .put else {
            let text = "Key \(key) already exists, with revision \(last.revision)."
            throw WiberError(.alreadyExists, text)
        }
        return last.revision
    }

    /// Returns the subject of a key, or the subject filter of a pattern.
    func subject(_ key: String, allowsWildcards: Bool = false) throws -> String {
        let tokens = key.split(separator: ".", omittingEmptySubsequences: false)
        let isValid = tokens.enumerated().allSatisfy { index, token in
            let isWildcard = token == "*" || token == ">" && index == tokens.count - 1
            return isWildcard ? allowsWildcards : !token.isEmpty && token.isAlphanumeric(or: "-/_=")
        }
        guard isValid, key.utf8.count <= Self.keyLengthMax else {
            throw WiberError(
                .invalidArgument,
                allowsWildcards
                    ? "Invalid key pattern: `*` stands for one part between dots, and a final `>`"
                        + " for the rest, as in `users.*.name` or `users.>`."
                    : "Invalid key: use up to 1,024 letters, digits, `-`, `/`, `_` or `=`, with"
                        + " single dots between the parts."
            )
        }
        return bucket.subjectPrefix + key
    }
}

extension JetStream {
    /// Creates a key-value bucket, or opens it if it exists with the same configuration.
    ///
    /// - Throws: ``WiberError/Code/alreadyExists`` if it exists with another configuration.
    @discardableResult
    public func createKeyValueStore(
        _ configuration: Bucket.Configuration
    ) async throws -> KeyValueStore {
        let store = try keyValueStore(configuration.name)
        try await store.bucket.create(configuration)
        return store
    }

    /// Opens a key-value bucket, without asking the server whether it exists.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if no bucket can have this name.
    public func keyValueStore(_ name: String) throws -> KeyValueStore {
        KeyValueStore(bucket: try Bucket(.keyValue, name, in: self))
    }
}
