extension KeyValueStore {
    /// The revisions that a watch delivers before ``BucketWatch/Event/caughtUp``.
    public enum WatchStart: Sendable {
        /// The latest revision of each key, which may be a delete marker.
        case latest
        /// All stored revisions.
        case history
        /// None, so that the watch delivers only future changes.
        case updates
        /// The revisions after this one, to resume an earlier watch.
        case after(revision: UInt64)
    }

    /// Returns the current value of a key, or `nil` if the key does not exist or is deleted.
    public func get(_ key: String) async throws -> KeyValueEntry? {
        try await latest(key).flatMap { $0.operation == .put ? $0 : nil }
    }

    /// Returns the value that a key got with a revision, or `nil` if the bucket has no such value.
    public func get(_ key: String, revision: UInt64) async throws -> KeyValueEntry? {
        let subject = try subject(key)
        guard let message = try await bucket.message(at: revision),
            message.subject.hasSameBytes(as: subject),
            case let entry = entry(message), entry.operation == .put
        else { return nil }
        return entry
    }

    /// Returns the stored revisions of a key with its delete markers, oldest first.
    ///
    /// The result has at most the newest 64 revisions, and none if the key was never written.
    public func history(_ key: String) async throws -> [KeyValueEntry] {
        try await history(key, truncatedTo: .max)
    }

    /// Returns the existing keys that match a pattern, in order.
    ///
    /// - Throws: ``WiberError/Code/tooLarge`` if the list exceeds 1 GiB.
    public func keys(matching pattern: String = ">") async throws -> [String] {
        try await latestEntries(matching: pattern, includesValues: false) {
            $0.operation == .put ? $0.key : nil
        }
    }

    /// Returns the current values of the keys that match a pattern, in the order of the keys.
    ///
    /// The result is not a snapshot, because it may include writes that happen during the call.
    ///
    /// - Throws: ``WiberError/Code/tooLarge`` if the list exceeds 1 GiB.
    public func entries(
        matching pattern: String = ">",
        includesValues: Bool = true
    ) async throws -> [KeyValueEntry] {
        try await latestEntries(matching: pattern, includesValues: includesValues) {
            $0.operation == .put ? $0 : nil
        }
    }

    /// Returns the existing revisions of the keys that match a pattern, and then every change.
    ///
    /// ```swift
    /// for try await case .change(let entry) in try await config.watch("users.>") {
    ///     settings[entry.key] = entry.operation == .put ? entry.value.text : nil
    /// }
    /// ```
    ///
    /// The watch includes all writes that start after this method has returned.
    public func watch(
        _ pattern: String = ">",
        from start: WatchStart = .latest
    ) async throws -> BucketWatch<KeyValueEntry> {
        let position: StartPosition =
            switch start {
            case .latest: .lastPerSubject
            case .history: .all
            case .updates: .new
            case .after(let revision): .sequence(min(revision, .max - 1) + 1)
            }
        let filter = try subject(pattern, allowsWildcards: true)
        return try await BucketWatch(bucket, filter: filter, from: position) { entry($0) }
    }

    /// Returns the history of a key, with values of at most `length` bytes.
    package func history(_ key: String, truncatedTo length: Int) async throws -> [KeyValueEntry] {
        var entries: [KeyValueEntry] = []
        try await bucket.list(try subject(key), from: .all) { message in
            if entries.count >= Bucket.Configuration.historyMax { entries.removeFirst() }
            entries.append(entry(message).truncated(to: length))
        }
        return entries
    }

    /// Returns the latest revisions of some keys, which include delete markers.
    ///
    /// `filter` is a pattern if it has a wildcard, and otherwise a part of the key. The values
    /// are truncated to `length` bytes.
    package func page(
        filter: String,
        range: Range<Int>,
        order: PageOrder = PageOrder(),
        truncatedTo length: Int
    ) async throws -> NamePage<KeyValueEntry> {
        let isPattern = filter.contains { $0 == "*" || $0 == ">" }
        let pattern = try subject(isPattern ? filter : ">", allowsWildcards: true)
        let subjects = try await bucket.subjects(matching: pattern).filter { subject in
            isPattern || filter.isEmpty
                || subject.dropFirst(bucket.subjectPrefix.count).firstRange(of: filter) != nil
        }
        var ranks: [String: PageOrder.Rank] = [:]
        if order.key != .name {
            try await bucket.list(
                pattern,
                from: .lastPerSubject,
                headersOnly: order.key != .content,
                sizeMax: PageOrder.readMax
            ) { message in
                ranks[message.subject] =
                    switch order.key {
                    case .name, .time: .init(number: message.sequence)
                    case .size: .init(number: UInt64(entry(message).size))
                    case .content: .init(text: Array(message.payload.bytes.prefix(64)))
                    }
            }
        }
        let sorted = order.subjects(of: subjects.map { (Array($0.utf8), $0) }, ranks: ranks)
        return try await NamePage(names: sorted, range: range) { subject in
            try await bucket.last(on: subject).map { entry($0).truncated(to: length) }
        }
    }

    /// Returns the latest revision of a key, which may be a delete marker.
    func latest(_ key: String) async throws -> KeyValueEntry? {
        try await bucket.last(on: try subject(key)).map(entry)
    }

    /// Returns what `select` keeps of each key's latest revision, which may be a delete marker.
    func latestEntries<Item>(
        matching pattern: String,
        includesValues: Bool,
        select: (KeyValueEntry) -> Item?
    ) async throws -> [Item] {
        let filter = try subject(pattern, allowsWildcards: true)
        var rows: [(key: String, item: Item?)] = []
        let prefixLength: Int = bucket.subjectPrefix.utf8.count
        try await bucket.list(filter, from: .lastPerSubject, headersOnly: !includesValues) {
            let entry: KeyValueEntry = .init($0, prefixLength: prefixLength)
            rows.append((entry.key, select(entry)))
        }
        // The sort is stable, so the last row of a key that was written meanwhile is its newest.
        rows.sort { $0.key.precedesInBytes($1.key) }
        return rows.indices.compactMap { index in
            let isReplaced: Bool =
                index + 1 < rows.count && rows[index].key.hasSameBytes(as: rows[index + 1].key)
            return isReplaced ? nil : rows[index].item
        }
    }

    private func entry(_ message: TopicMessage) -> KeyValueEntry {
        KeyValueEntry(message, prefixLength: bucket.subjectPrefix.utf8.count)
    }
}
