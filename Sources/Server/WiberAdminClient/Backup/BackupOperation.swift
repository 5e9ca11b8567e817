package import WiberBackup
package import WiberBase
import WiberClient
package import WiberManagementAPI
import WiberNodeClient

/// Reads topics from a node, verifies each block, and writes the backup.
package struct BackupOperation {
    /// A topic to back up.
    package struct Topic: Hashable, CustomStringConvertible {
        package let name: ByteString
        /// `nil` for the account of the client.
        let account: AccountName?

        package init(_ name: String, in account: AccountName? = nil) {
            (self.name, self.account) = (ByteString(name), account)
        }

        package var description: String { TopicName(name, in: account ?? .global).description }

        /// The topic that would hold this one's delayed messages.
        package var queue: Topic { Topic(DelayQueue.name(for: name).text, in: account) }
    }

    private let client: ManagementClient
    private let target: BackupTarget
    private let observer: BackupObserver
    private var check = BackupCheck()
    private var saved: Set<Topic> = []
    /// Each saved queue that has a dead-letter queue, and that queue.
    private var links: [(source: Topic, target: Topic)] = []
    /// The optional topics that were deleted before the backup reached them.
    package private(set) var deleted: [Topic] = []
    /// The topics that cannot be saved, each with a predicate such as `is lost`.
    package var unavailable: [Topic: String] = [:]

    /// The stored users, which follow the topics.
    package var users = UserBackup()

    /// Creates a backup that writes to `target`.
    package init(
        client: ManagementClient,
        target: BackupTarget,
        observer: @escaping BackupObserver
    ) {
        self.client = client
        self.target = target
        self.observer = observer
    }

    /// A sentence for each saved queue whose dead-letter queue the backup lacks.
    package var missingDeadQueues: [String] {
        links.filter { !saved.contains($0.target) }.map { source, target in
            "The backup lacks \(target), the dead-letter queue of \(source), and the jobs that have"
                + " moved there. After a restore without it, the dead jobs of \(source) cannot move."
        }
    }

    /// Lists the topics of one account or of all.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm the list within 10 seconds.
    package static func list(
        _ client: ManagementClient,
        ofAllAccounts: Bool,
        retrying retry: ManagementClient.Retry = .untilConfirmed
    ) async throws -> [(topic: Topic, report: TopicReport)] {
        let query: [String: String?] = ["account": ofAllAccounts ? "*" : nil]
        let list = try await client.call(API.topics.list, query: query, retrying: retry)
        return try list.value.map {
            (Topic($0.name, in: ofAllAccounts ? $0.qualifiedName.account : nil), $0)
        }
    }

    /// Backs up the topics in order, each after its delay queue.
    ///
    /// If `areOptional` is true, a topic that has been deleted in the meantime is skipped, and so is
    /// one that is ``unavailable``.
    ///
    /// - Returns: the summary of each topic.
    /// - Throws: ``ClientError``. The output is then an incomplete backup.
    package mutating func run(
        _ topics: [Topic],
        areOptional: Bool = false
    ) async throws -> [ContentsBlock.Entry] {
        let (all, queues) = (Set(topics), Set(topics.map(\.queue)))
        let linked = topics.count > 1 ? try await jobQueues(among: topics) : []
        if linked.count > 1 {
            let hold = try await BackupHold(client, ofAllAccounts: linked[0].account != nil)
            try await hold.keep {
                for queue in linked { try await save(queue, isOptional: areOptional) }
            }
        }
        for topic in topics where !queues.contains(topic) && !saved.contains(topic) {
            // Saved after its topic, a queue would lack the messages that became due in between.
            var parts = [topic]
            while all.contains(parts[0].queue) { parts.insert(parts[0].queue, at: 0) }
            for part in parts { try await save(part, isOptional: areOptional) }
        }
        let checksum = try await users.write(from: client, to: target)
        guard !check.topics.isEmpty || checksum != nil else {
            let texts = ["There are no topics to back up."] + users.omissions
            throw ClientError.failed(.notFound, texts.joined(separator: " "))
        }
        try target.finish(ContentsBlock(topics: check.topics, usersChecksum: checksum))
        return check.topics
    }

    /// Returns the queues between which jobs may move, with the dead-letter queues last.
    ///
    /// A move task that is restored then finds its destinations. Any queue can get a dead-letter queue
    /// during the backup, so the others count too.
    private func jobQueues(among topics: [Topic]) async throws -> [Topic] {
        let wanted = Set(topics)
        let isAll = topics[0].account != nil
        // Other topics can be backed up while the meta log has no leader.
        var listed = try await Self.list(client, ofAllAccounts: isAll, retrying: .never)
        if !wanted.isSubset(of: listed.map(\.topic)) {
            listed = try await Self.list(client, ofAllAccounts: isAll)
        }
        let queues = listed.filter { wanted.contains($0.topic) && $0.report.mayMoveJobs == true }
        var deadQueues: [Topic: Topic] = [:]
        for (topic, report) in queues {
            deadQueues[topic] = report.queue?.deadQueue.map { Topic($0, in: topic.account) }
        }
        // A restore can leave a cycle, so the length of a chain has a limit.
        var depths: [Topic: Int] = [:]
        for source in deadQueues.keys {
            let chain = sequence(first: source) { deadQueues[$0] }.prefix(64)
            for (depth, queue) in chain.enumerated() {
                depths[queue] = max(depth, depths[queue] ?? 0)
            }
        }
        return queues.map(\.topic).sorted { depths[$0] ?? 0 < depths[$1] ?? 0 }
    }

    private mutating func save(_ topic: Topic, isOptional: Bool) async throws {
        guard unavailable[topic] == nil else { return }
        let stream: BackupStream
        do {
            stream = try await open(topic)
        } catch let error as ClientError where isOptional {
            return try await skip(topic, after: error)
        }
        let settings = stream.head.configuration
        if settings.stream.hasDelayQueue, !saved.contains(topic.queue),
            unavailable[topic.queue] == nil
        {
            // The delay queue was not named, or has just been created.
            stream.close()
            try await save(topic.queue, isOptional: false)
            try await save(topic, isOptional: isOptional)
        } else {
            try await write(stream)
        }
    }

    /// Captures a topic.
    private func open(_ topic: Topic) async throws -> BackupStream {
        var http = try client.http(timeout: ManagementClient.readWait)
        http.account = topic.account ?? client.servers.account
        let path = API.backups.read.row.target([topic.name.text])
        let response = try await http.follow(path)
        guard response.status != 200 else { return try await BackupStream(topic, response) }
        let failure = try await response.failure()
        throw ClientError.failed(failure.code, "Cannot back up topic \(topic). \(failure)")
    }

    /// Notes a topic that is deleted or unavailable, and otherwise throws the error.
    private mutating func skip(_ topic: Topic, after error: ClientError) async throws {
        let listed = try await Self.list(client, ofAllAccounts: topic.account != nil)
        guard let report = listed.first(where: { $0.topic == topic })?.report else {
            return deleted.append(topic)
        }
        guard let state = report.lack ?? (report.leader == nil ? "has no leader" : nil) else {
            throw error
        }
        unavailable[topic] = state
    }

    private mutating func write(_ stream: BackupStream) async throws {
        var progress = BackupProgress(topic: stream.topic.description)
        try await stream.forEachBlock { block, bytes in
            let item = try check.take(block)
            if case .topic(let first) = item {
                try target.begin(first.configuration.qualifiedName.description)
            }
            progress.add(item)
            observer(progress)
            try target.write(bytes)
        }
        try target.end()
        saved.insert(stream.topic)
        guard let name = stream.head.configuration.intended.stream.queue?.deadQueue else { return }
        links.append((stream.topic, Topic(name.text, in: stream.topic.account)))
    }
}

extension NodeResponse {
    /// Reads the body of an error response.
    func failure() async throws -> APIFailure {
        APIFailure(status: status, body: try await bytes())
            ?? APIFailure(.badReply, "HTTP \(status)")
    }
}

extension BackupProgress {
    /// Adds one block's messages and bytes.
    package mutating func add(_ item: BackupItem) {
        switch item {
        case .topic(let topic):
            messages.all = topic.totals.messages
            bytes.all = topic.totals.bytes
        case .messages(let block): add(block.totals)
        case .consumers, .end, .users, .contents: break
        }
    }

    mutating func add(_ totals: BackupTotals) {
        messages.done += totals.messages
        bytes.done += totals.bytes
    }
}

extension TopicReport {
    /// The reason why no backup can have the topic until an operator acts, as a predicate.
    package var lack: String? {
        lost != nil ? "is lost" : restoring == nil ? nil : "is being restored"
    }
}
