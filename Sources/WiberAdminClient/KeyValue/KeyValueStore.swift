package import WiberBase

/// The keys of a bucket, in the format that all NATS clients share.
///
/// A key is a subject below `$KV.<bucket>`, and a revision is a message on it. Every operation
/// throws ``ClientError``. A missing key has the code `NO_KEY`, and a failed condition `CONFLICT`.
package struct KeyValueStore {
    /// The revisions that a watch starts with.
    package enum WatchStart {
        case latest
        case history
        case updates
    }

    private static let keyLengthMax = 1_024

    /// The bucket that stores the keys.
    package let bucket: Bucket

    /// Names a bucket, without checking that it exists.
    package init(_ name: String, in session: JetStreamSession) throws {
        bucket = try Bucket(.keyValue, name, in: session)
    }

    // MARK: Writing

    /// Sets a key's value, and returns the new revision.
    package func put(_ key: String, _ value: [UInt8]) throws -> UInt64 {
        try bucket.store(value, on: try subject(key))
    }

    /// Sets the value of a key that does not exist, and returns the new revision.
    ///
    /// The revision expires after `seconds`, if they are given.
    package func create(_ key: String, _ value: [UInt8], seconds: UInt64? = nil) throws -> UInt64 {
        let subject = try subject(key)
        let headers = Self.expiry(seconds)
        let last = try latest(key)
        if let last, last.operation == .put {
            throw ClientError.refused(
                "ERR CONFLICT Key \(key) already exists, with revision \(last.revision). Use"
                    + " `wiber kv put` or `wiber kv update` to change it."
            )
        }
        return try bucket.store(value, on: subject, headers: headers, expected: last?.revision ?? 0)
    }

    /// Sets a key's value if its latest revision is `revision`, and returns the new revision.
    package func update(_ key: String, _ value: [UInt8], revision: UInt64) throws -> UInt64 {
        do {
            return try bucket.store(value, on: try subject(key), expected: revision)
        } catch let error as ClientError where error.code == "CONFLICT" {
            throw ClientError.refused(
                "ERR CONFLICT The latest revision of key \(key) is not \(revision), so nothing was"
                    + " changed. Read the key again, then retry with its revision."
            )
        }
    }

    /// Deletes a key but keeps its history, and returns the revision of the delete marker.
    package func delete(_ key: String) throws -> UInt64 {
        try bucket.store([], on: try subject(key), headers: ["KV-Operation:DEL"])
    }

    /// Deletes a key and its history, and returns the revision of the marker that replaces them.
    ///
    /// The marker expires after `seconds`, if they are given.
    package func purge(_ key: String, seconds: UInt64? = nil) throws -> UInt64 {
        let headers = ["KV-Operation:PURGE", "Nats-Rollup:sub"] + Self.expiry(seconds)
        return try bucket.store([], on: try subject(key), headers: headers)
    }

    /// Removes the history of all deleted keys, and returns the number of these keys.
    ///
    /// A delete marker that was written after `cutoff` stays, so that slow watchers still see it.
    package func compact(markersUntil cutoff: Timestamp) throws -> Int {
        let markers = try latestEntries(matching: ">")
            .filter { $0.operation != .put }
        for marker in markers {
            // The bound protects a value that is written meanwhile.
            let end = marker.revision + (marker.time <= cutoff ? 1 : 0)
            // The server ignores the bound 1, before which there is nothing to purge.
            if end > 1 { try bucket.purge(try subject(marker.key), before: end) }
        }
        return markers.count
    }

    // MARK: Reading

    /// Returns the current value of a key, or the value that it had at a revision.
    package func get(_ key: String, revision: UInt64? = nil) throws -> KeyValueEntry {
        guard let revision else {
            guard let entry = try latest(key), entry.operation == .put else { throw missing(key) }
            return entry
        }
        let subject = try subject(key)
        guard let message = try bucket.message(at: revision), message.subject == subject,
            case let entry = entry(message), entry.operation == .put
        else {
            throw ClientError.refused(
                "ERR NO_KEY Key \(key) has no value with revision \(revision). List its revisions"
                    + " with `wiber kv history \(bucket.name) \(key)`."
            )
        }
        return entry
    }

    /// Returns the newest revisions of a key, oldest first, with values of at most `length` bytes.
    package func history(_ key: String, truncatedTo length: Int = .max) throws -> [KeyValueEntry] {
        var entries: [KeyValueEntry] = []
        try BucketReader(bucket, filter: try subject(key), from: .all).readExisting { message in
            if entries.count >= BucketSettings.historyMax { entries.removeFirst() }
            entries.append(entry(message).truncated(to: length))
        }
        guard !entries.isEmpty else { throw missing(key) }
        return entries
    }

    /// Returns the existing keys that match a pattern, in order and without their values.
    package func keys(matching pattern: String = ">") throws -> [KeyValueEntry] {
        try latestEntries(matching: pattern).filter { $0.operation == .put }
    }

    /// Returns the latest revisions of some keys, which include delete markers.
    ///
    /// `filter` is a pattern if it has a wildcard, and otherwise a part of the key. Only the
    /// entries on the page are read, and their values are truncated to `length` bytes.
    package func page(
        filter: String,
        range: Range<Int>,
        truncatedTo length: Int
    ) throws -> NamePage<KeyValueEntry> {
        let isPattern = filter.contains { $0 == "*" || $0 == ">" }
        let pattern = try subject(isPattern ? filter : ">", allowsWildcards: true)
        let subjects = try bucket.subjects(matching: pattern).filter { subject in
            isPattern || filter.isEmpty
                || subject.dropFirst(bucket.subjectPrefix.count).firstRange(of: filter) != nil
        }
        return try NamePage(names: subjects, range: range) { subject in
            try bucket.last(on: subject).map { entry($0).truncated(to: length) }
        }
    }

    /// Passes the revisions of the matching keys to `body` until it returns `false`.
    ///
    /// `started` is called once no later write can be missed.
    package func watch(
        _ pattern: String,
        from start: WatchStart,
        started: () -> Void = {},
        _ body: (KeyValueEntry) throws -> Bool
    ) throws {
        let filter = try subject(pattern, allowsWildcards: true)
        let first: BucketReader.Start =
            switch start {
            case .latest: .lastPerSubject
            case .history: .all
            case .updates: .after(try bucket.status().lastRevision)
            }
        try BucketReader(bucket, filter: filter, from: first)
            .follow(started: started) { try body(entry($0)) }
    }

    private func latest(_ key: String) throws -> KeyValueEntry? {
        try bucket.last(on: try subject(key)).map(entry)
    }

    private func latestEntries(matching pattern: String) throws -> [KeyValueEntry] {
        let filter = try subject(pattern, allowsWildcards: true)
        var entries: [String: KeyValueEntry] = [:]
        try BucketReader(bucket, filter: filter, from: .lastPerSubject, omitsPayloads: true)
            .readExisting { entries[$0.subject] = entry($0) }
        return entries.values.sorted { $0.key < $1.key }
    }

    private func entry(_ message: BucketMessage) -> KeyValueEntry {
        KeyValueEntry(message, subjectPrefix: bucket.subjectPrefix)
    }

    private func missing(_ key: String) -> ClientError {
        .refused(
            "ERR NO_KEY Bucket \(bucket.name) has no key \(key). List its keys with"
                + " `wiber kv ls \(bucket.name)`."
        )
    }

    private func subject(_ key: String, allowsWildcards: Bool = false) throws -> String {
        let tokens = key.split(separator: ".", omittingEmptySubsequences: false)
        let isValid = tokens.enumerated().allSatisfy { index, token in
            let isWildcard = token == "*" || token == ">" && index == tokens.count - 1
            return isWildcard ? allowsWildcards : !token.isEmpty && token.isAlphanumeric(or: "-/_=")
        }
        guard isValid, key.utf8.count <= Self.keyLengthMax else {
            throw ClientError.refused(
                allowsWildcards
                    ? "Invalid key pattern: `*` stands for one part between dots, and a final `>`"
                        + " for the rest, as in `users.*.name` or `users.>`."
                    : "Invalid key: use up to 1,024 letters, digits, `-`, `/`, `_` or `=`, with"
                        + " single dots between the parts."
            )
        }
        return bucket.subjectPrefix + key
    }

    private static func expiry(_ seconds: UInt64?) -> [String] {
        seconds.map { ["Nats-TTL:\($0)"] } ?? []
    }
}
