/// The topic that stores the keys of a ``KeyValueStore`` or the objects of an ``ObjectStore``.
///
/// ```swift
/// print(try await store.bucket.status().bytes)
/// try await store.bucket.update { $0.maxAge = .seconds(3_600) }
/// ```
///
/// A bucket is only a name, so it holds no resources. If the bucket does not exist, each operation
/// on it or on its store throws ``WiberError/Code/bucketNotFound``.
public struct Bucket: Sendable, CustomStringConvertible {
    /// The two kinds of bucket, each of which has its own set of names.
    public enum Kind: String, CaseIterable, Sendable, CustomStringConvertible {
        /// The bucket of a ``KeyValueStore``.
        case keyValue = "kv"
        /// The bucket of an ``ObjectStore``.
        case object

        /// The term for a bucket of this kind, such as `object bucket`.
        public var description: String { self == .keyValue ? "key-value bucket" : "object bucket" }

        /// The kind of bucket that clients expect in a topic of this name, if any.
        package init?(topic: String) {
            guard let kind = Self.allCases.first(where: { topic.hasPrefix($0.topicPrefix) }) else {
                return nil
            }
            self = kind
        }

        package var topicPrefix: String { self == .keyValue ? "KV_" : "OBJ_" }
        var subjectPrefix: String { self == .keyValue ? "$KV." : "$O." }
    }

    /// The rule for the name of a bucket, for error messages.
    package static let nameRule = "use 1 to 250 letters, digits, `_` or `-`."

    /// The kind of bucket.
    public let kind: Kind
    /// The bucket's name.
    public let name: String
    /// The topic that stores the bucket, such as `KV_config`.
    public let topic: Topic
    var jetStream: JetStream { topic.jetStream }

    /// Names a bucket, which does not have to exist.
    package init(_ kind: Kind, _ name: String, in jetStream: JetStream) throws {
        guard Self.isValidName(name) else {
            throw WiberError(.invalidArgument, "Invalid bucket name: \(Self.nameRule)")
        }
        self.kind = kind
        self.name = name
        topic = try jetStream.topic(kind.topicPrefix + name)
    }

    /// The kind and the name, such as `key-value bucket config`.
    public var description: String { "\(kind) \(name)" }
    /// The start of all of the bucket's subjects, with its final dot.
    var subjectPrefix: String { "\(kind.subjectPrefix)\(name)." }

    /// Whether all NATS clients accept this name for a bucket.
    package static func isValidName(_ name: String) -> Bool {
        (1...250).contains(name.utf8.count) && name.isAlphanumeric(or: "_-")
    }

    /// Returns the configuration and the state, as the leader sees them.
    public func status() async throws -> Status {
        Status(kind, name, try await explained { try await topic.info() })
    }

    /// Changes some settings, and keeps the others, as ``Topic/update(_:)`` does.
    ///
    /// Lowering `history` or `maxAge` deletes the entries that exceed the new limit. So does a lower
    /// `maxBytes` on another server than Wiber.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` for a new name or a setting out of range.
    @discardableResult
    public func update(_ change: (inout Configuration) throws -> Void) async throws -> Status {
        try await update(change, check: { _, _ in })
    }

    /// The same, but `check` can refuse the change from the topic's old settings to its new ones.
    package func update(
        _ change: (inout Configuration) throws -> Void,
        check: (_ old: Topic.Configuration, _ new: Topic.Configuration) throws -> Void
    ) async throws -> Status {
        let info = try await explained {
            try await topic.update { settings in
                let (before, old) = (settings, Configuration(name: name, kind, settings))
                var new = old
                try change(&new)
                try new.apply(to: &settings, of: kind, replacing: old)
                try check(before, settings)
            }
        }
        return Status(kind, name, info)
    }

    /// Makes the bucket read-only, which cannot be undone.
    ///
    /// No entry expires afterwards. The whole bucket can still be deleted.
    @discardableResult
    public func seal() async throws -> Status {
        Status(kind, name, try await explained { try await topic.update { $0.isSealed = true } })
    }

    /// Deletes the bucket with all of its contents.
    public func delete() async throws { try await explained { try await topic.delete() } }

    /// Gives a topic the subjects and the settings that clients need to write to this bucket.
    package func makeWritable(_ settings: inout Topic.Configuration) {
        settings.subjects = (kind == .keyValue ? [">"] : ["C.>", "M.>"]).map { subjectPrefix + $0 }
        settings.discard = .new
        settings.allowsRollup = true
        settings.allowsDirectGet = true
        guard kind == .keyValue else { return }
        settings.maxMessagesPerSubject = settings.maxMessagesPerSubject ?? Configuration.historyMax
        settings.deniesDelete = true
        settings.allowsMessageTimeToLive = true
    }

    /// Creates the bucket, or does nothing if it exists with the same configuration.
    package func create(
        _ configuration: Configuration,
        metadata: [String: String] = [:]
    ) async throws {
        var settings = Topic.Configuration(name: topic.name, subjects: [])
        if !metadata.isEmpty { settings.metadata = metadata }
        settings.maxMessagesPerSubject = kind == .keyValue ? 1 : nil
        makeWritable(&settings)
        try configuration.apply(to: &settings, of: kind, replacing: Configuration(name: name))
        try await explained {
            do {
                try await jetStream.createTopic(settings)
            } catch let error as WiberError where error.code == .alreadyExists {
                // A transaction turns this on, which does not make it another bucket.
                guard try await topic.info().configuration.allowsAtomicBatches else { throw error }
                settings.allowsAtomicBatches = true
                try await jetStream.createTopic(settings)
            }
        }
    }
}

extension JetStream {
    /// Returns the status of all buckets of one kind, in the order of their names.
    public func buckets(_ kind: Bucket.Kind) async throws -> [Bucket.Status] {
        try await topics(subject: kind.subjectPrefix + ">").compactMap { info in
            let name = String(info.configuration.name.dropFirst(kind.topicPrefix.count))
            guard info.configuration.name.utf8.starts(with: kind.topicPrefix.utf8),
                Bucket.isValidName(name)
            else { return nil }
            return Bucket.Status(kind, name, info)
        }.sorted { $0.name < $1.name }
    }
}

extension StringProtocol {
    /// Whether the text has only ASCII letters, digits and the characters of `others`.
    func isAlphanumeric(or others: String) -> Bool {
        utf8.allSatisfy { byte in
            (48...57).contains(byte) || (97...122).contains(byte | 32) || others.utf8.contains(byte)
        }
    }
}
