package import WiberBackup
package import WiberBase
import WiberConfig

/// Restores topics from a backup, or from an archive that it converts into one.
///
/// Each topic is created, receives its messages and consumers block by block, and is then opened to
/// clients.
package struct RestoreOperation {
    /// Settings that override those in the backup.
    package struct Changes {
        /// The topics to restore.
        package var selection = BackupSelection()
        /// A new name for the only selected topic.
        package var name: String?
        /// Replacement subjects; an empty list captures no subjects.
        package var subjects: [String]?
        /// Whether the topic and its delay queue stay inert until a user activates them.
        package var parks = false
        /// A replacement replica count.
        package var replicas: Int?
        /// Whether retention deletes nothing after the restore, until `keep_from` is removed.
        package var keepsAll = false
        /// Whether the topics are restored without their consumers.
        package var omitsConsumers = false
        /// Whether the topics lose their local limits, and keep all messages on disk.
        package var omitsTiering = false
        /// Whether the objects of an archive are copied, and not read in place.
        package var copiesArchive = false
        /// The things that may be left behind.
        package var omissions: Set<Omission> = []

        /// Creates a value that overrides nothing.
        package init() {}
    }

    /// How long a request is retried while the cluster is unreachable or busy, in seconds.
    private static let retrySeconds = 60.0

    var servers: Servers
    private(set) var changes: Changes
    private let observer: BackupObserver
    var progress = BackupProgress(topic: "")
    /// The name of the topic being restored; `nil` while a topic is skipped.
    var target: String?
    /// The account that has received the topic.
    private var account = AccountName.global
    /// The last sequence that the topic already has from an earlier attempt.
    private(set) var restored: UInt64 = 0
    /// The objects that the topic reads in place.
    var borrowed = TopicConfiguration.BorrowedArchive()
    /// The delay queues that the backup has had so far, by the name of their topic.
    private var queues: Set<TopicName> = []
    /// Whether the current topic is restored without its consumers.
    private var omitsConsumers = false
    /// The topic from which its settings follow, if it is a delay queue.
    private var queueOwner: TopicName?
    private var isQueue: Bool { queueOwner != nil }
    /// The retention policy that the topic has in the backup.
    private var policy = TopicConfiguration.RetentionPolicy.limits

    private(set) var done: [ContentsBlock.Entry] = []
    /// The topics that were skipped because they were already restored from this backup.
    package private(set) var alreadyRestored: [String] = []
    /// The restored topics that wait for `wiber topic activate`.
    package private(set) var parked: [TopicName] = []
    /// One error message for each topic that the cluster refused, or that the archive cannot supply.
    package internal(set) var refused: [String] = []
    /// The folders of the archive that topics now read in place, each up to a sequence.
    package internal(set) var lenders: [String: Sequence] = [:]
    /// Called every few seconds with the reason why the restore is waiting.
    package var onWait: (String) -> Void = { _ in }

    /// Creates a restore to the first of the servers that answers.
    package init(servers: Servers, changes: Changes, observer: @escaping BackupObserver) {
        self.servers = servers
        self.changes = changes
        self.observer = observer
    }

    /// Restores the topics in `source`.
    ///
    /// - Returns: the summary of each restored topic, under its new name.
    /// - Throws: ``ClientError``. Running the restore again resumes it.
    package mutating func run(
        _ source: BackupSource
    ) async throws -> [ContentsBlock.Entry] {
        try await source.forEachBlock(of: changes.selection) { item, bytes in
            try await take(item, bytes)
        }
        guard !done.isEmpty || !alreadyRestored.isEmpty || !refused.isEmpty else {
            throw ClientError.file(
                path: source.path,
                reason: "The backup does not contain \(changes.selection)."
            )
        }
        return done
    }

    mutating func take(_ item: BackupItem, _ bytes: ArraySlice<UInt8>) async throws {
        progress.add(item)
        do {
            try await restore(item, bytes)
        } catch ClientError.refused(let text) where changes.selection.topic == nil {
            if case .topic = item { throw ClientError.refused(text) }
            // One tenant's data or limits must not keep the other topics from being restored.
            if let owner = queueOwner { queues.remove(owner) }
            target = nil
            refused.append(
                text + " The topic stays closed until you restore it again or delete it."
            )
        }
    }

    private mutating func restore(_ item: BackupItem, _ bytes: ArraySlice<UInt8>) async throws {
        switch item {
        case .topic(let topic): try await begin(topic, bytes)
        case .messages(let block):
            guard let target else { return }
            if block.last.rawValue > restored { try await post("import", bytes, target) }
            observer(progress)
        case .consumers(let block):
            guard let target, !omitsConsumers || block.hasPositions else { return }
            try await post("import", bytes, target)
        case .end(var end, var entry):
            guard let target else { return }
            if omitsConsumers { (end.consumers, entry.consumers) = (0, 0) }
            var writer = BlockWriter()
            try await post("import", writer.block(.end, end.payload)[...], target)
            try await finish(target)
            entry.name = ByteString(TopicName(target, in: account))
            done.append(entry)
            if !isQueue, try await status(of: target)?.inert == "parked" {
                parked.append(TopicName(target, in: account))
            }
        case .contents: break
        }
    }

    private mutating func begin(_ topic: TopicBlock, _ bytes: ArraySlice<UInt8>) async throws {
        let settings = topic.configuration
        let isWanted = try changes.selection.admit(settings.qualifiedName)
        if changes.selection.keepsAccounts { servers.account = settings.account }
        target = isWanted ? try await name(for: settings) : nil
        // A topic creates the consumer with which it copies from its queue.
        omitsConsumers = changes.omitsConsumers || settings.delayTarget != nil
        queueOwner = settings.delayTarget.map { TopicName($0, in: settings.account) }
        progress = BackupProgress(topic: topic.configuration.qualifiedName.description)
        progress.add(.topic(topic))
        policy = topic.configuration.stream.retentionPolicy

        guard let name = target else { return }
        if let existing = try await status(of: name),
            existing.restoredFrom == topic.backup.description
        {
            try requireSameMode(as: existing, settings)
            if existing.restoring == nil {
                target = nil
                return alreadyRestored.append(existing.qualifiedName.description)
            }
        }
        do {
            try requireQueue(of: settings)
            try await post("restore" + query, bytes, name)
        } catch ClientError.refused(var text) {
            if text.hasSuffix("Choose another subject.") {
                text += " Use --subject or --no-subjects."
            }
            if text.hasSuffix("request fewer replicas.") { text += " Use --replicas." }
            if changes.parks, text.contains("feature level 3") || text.contains("parameter 'inert'")
            {
                text =
                    "Cannot restore topic \(name) as an inert copy, because the cluster lacks feature level 3."
                    + " Finish the upgrade. Or add --active, and the copy runs its schedules, republishing,"
                    + " sources and consumers."
            }
            try await discardQueue(of: name, settings)
            guard changes.selection.topic == nil else { throw ClientError.refused(text) }
            // Usually another topic has this name. Continue with the remaining topics.
            if let owner = queueOwner { queues.remove(owner) }
            target = nil
            return refused.append(text)
        }
        let created = try await status(of: name)
        borrowed.end = Sequence(created?.borrowedBefore ?? 0)
        restored = created?.lastSequence ?? 0
        account = created?.qualifiedName.account ?? .global
    }

    /// Returns the name under which a topic is restored, or `nil` if it is not.
    private mutating func name(for topic: TopicConfiguration) async throws -> String? {
        let isNamed = changes.selection.names(topic.qualifiedName)
        guard let owner = topic.delayTarget, !isNamed else {
            return isNamed || changes.selection.topic == nil ? changes.name ?? topic.name.text : nil
        }
        queues.insert(TopicName(owner, in: topic.account))
        let name = changes.name ?? owner.text
        // Old delayed messages must not arrive in a topic that the restore leaves as it is.
        let existing = try await status(of: name)
        guard existing == nil || existing?.lost == true || existing?.restoring == true,
            !changes.omissions.contains(.delayedMessages)
        else { return nil }
        return DelayQueue.name(for: ByteString(name)).text
    }

    /// Refuses to resume a restore that would end active instead of inert, or the other way round.
    private func requireSameMode(as existing: TopicReport, _ settings: TopicConfiguration) throws {
        let wasParked = existing.inert == "parked"
        guard existing.restoring == true || isQueue,
            wasParked != (changes.parks || settings.isParked)
        else { return }
        throw ClientError.refused(
            "An earlier command has begun to restore \(existing.qualifiedName) as an"
                + " \(wasParked ? "inert" : "active") topic. Repeat that command, or delete the topic with"
                + " `wiber topic rm`."
        )
    }

    private func requireQueue(of topic: TopicConfiguration) throws {
        guard topic.stream.hasDelayQueue, !queues.contains(topic.qualifiedName),
            !changes.omissions.contains(.delayedMessages)
        else { return }
        throw ClientError.refused(
            "Topic \(topic.qualifiedName) had delayed messages, which would be missing. An archive"
                + " lacks them, and so does one file of a backup directory. "
                + Omission.delayedMessages.advice
        )
    }

    /// Deletes the queue that was restored for a topic which the cluster then refused.
    private mutating func discardQueue(of name: String, _ topic: TopicConfiguration) async throws {
        let queue = DelayQueue.name(for: ByteString(name)).text
        let restored = ByteString(TopicName(queue, in: account))
        guard topic.stream.hasDelayQueue, done.contains(where: { $0.name == restored }) else {
            return
        }
        try await delete(queue)
        done.removeAll { $0.name == restored }
    }

    func delete(_ topic: String) async throws {
        try await withRetries { try await $0.post("/api/topics/\(topic.inURL)", method: "DELETE") }
    }

    private var query: String {
        var fields = borrowed.folders.map { "borrow=" + $0.inURL }
        if !fields.isEmpty { fields.append("borrowed_before=\(borrowed.end)") }
        if let subjects = changes.subjects, !isQueue {
            fields += subjects.isEmpty ? ["no_subjects=1"] : []
            fields += subjects.map { "subject=" + $0.inURL }
        }
        if changes.parks { fields.append("inert=1") }
        if changes.omitsTiering { fields.append("no_tiering=1") }
        if let replicas = changes.replicas { fields.append("replicas=\(replicas)") }
        return fields.isEmpty ? "" : "?" + fields.joined(separator: "&")
    }

    /// Ends the restore and opens the topic to clients.
    private func finish(_ topic: String) async throws {
        // Retention deletes messages as soon as the restore ends, so change it first. Without its
        // consumers, an interest topic would delete all of them.
        if !isQueue, changes.keepsAll || omitsConsumers && policy == .interest {
            var body: [String: Any] = ["retention": ["policy": "limits"]]
            if changes.keepsAll { body["keep_from"] = 1 }
            try await withRetries { client in
                try await client.post("/api/topics/\(topic.inURL)", body, method: "PATCH")
            }
        }
        do {
            try await withRetries { client in
                try await client.post("/api/topics/\(topic.inURL)/restored")
            }
        } catch ClientError.refused(let text) {
            // The refusal may answer a retry of a request whose reply was lost.
            guard let status = try await status(of: topic), status.restoring == nil else {
                throw ClientError.refused(text)
            }
        }
    }

    /// A topic's status on one node; `nil` if the topic does not exist.
    private func status(of topic: String) async throws -> TopicReport? {
        var found: TopicReport?
        try await withRetries { client in
            let json = try await client.get("/api/topics/\(topic.inURL)")
            if NodeResponse.errorMessage(in: json) == nil { found = try TopicReport(json: json) }
        }
        return found
    }

    /// Sends a block, and waits without a limit for a leader that is uploading earlier ones.
    func post(_ what: String, _ bytes: ArraySlice<UInt8>, _ topic: String) async throws {
        while true {
            do {
                return try await send(what, bytes, topic)
            } catch let lag as UploadsLag {
                onWait(lag.text)
            }
        }
    }

    private func send(_ what: String, _ bytes: ArraySlice<UInt8>, _ topic: String) async throws {
        try await withRetries { client in
            let path = "/api/topics/\(topic.inURL)/\(what)"
            let answer = try await client.http()
                .send("POST", path, body: Array(bytes), type: "application/octet-stream")
            let body = try await answer.text()
            guard answer.status != 200 else { return }
            let text = NodeResponse.errorMessage(in: body)
            if answer.status == 504, let lag = try await status(of: topic).flatMap(UploadsLag.init)
            {
                throw lag
            }
            guard answer.status == 400 || answer.status == 404 else {
                throw ClientError.unexpected(text ?? "HTTP \(answer.status)")
            }
            throw ClientError.refused(
                "Cannot restore topic \(TopicName(topic, in: servers.account ?? .global)). "
                    + (text ?? "HTTP \(answer.status)")
            )
        }
    }

    /// Retries `body` until a node answers.
    ///
    /// Every request of a restore is idempotent.
    func withRetries(_ body: (ManagementClient) async throws -> Void) async throws {
        let start = ContinuousClock.now
        while true {
            do {
                return try await body(try ManagementClient(servers: servers))
            } catch let error as ClientError {
                if case .refused = error { throw error }
                guard (ContinuousClock.now - start) / .seconds(1) < Self.retrySeconds else {
                    throw error
                }
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }
}

/// The leader of a tiered topic takes no block until its uploads have caught up.
private struct UploadsLag: Error {
    let text: String

    init?(_ topic: TopicReport) {
        guard topic.restoring != nil, topic.leader != nil, let tiering = topic.tiering,
            tiering.backlogMessages > 0
        else { return nil }
        text =
            "Waiting until the cluster has uploaded \(Plural.of(Int(clamping: tiering.backlogMessages), "message")) of"
            + " \(topic.qualifiedName) to its archive." + (tiering.error.map { " " + $0 } ?? "")
    }
}
