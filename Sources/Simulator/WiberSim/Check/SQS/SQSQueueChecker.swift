import WiberBase

/// Compares the committed log of an SQS queue with the requests and the responses of its clients.
final class SQSQueueChecker {
    /// A job that the committed log has stored.
    final class Job {
        let uuid: String
        let message: SentMessage
        /// The timestamp of its first form, and the true time of that form's commit.
        let created: Timestamp
        let storedAt: UInt64
        /// The sequence of its newest form.
        var sequence: Sequence
        /// Whether a client has sent a delete.
        var mayBeDeleted = false
        /// The true time at which a client first learned that a delete or a purge has removed it.
        var goneAt = UInt64.max

        init(_ uuid: String, _ message: SentMessage, _ first: Message, at now: UInt64) {
            self.uuid = uuid
            self.message = message
            created = first.time
            storedAt = now
            sequence = first.sequence
        }
    }

    /// The three attributes that start with `ApproximateNumberOfMessages`.
    struct Counts: Equatable {
        var visible = 0
        var hidden = 0
        var delayed = 0
    }

    private static let second: UInt64 = 1_000_000_000
    /// The time for which an attempt can still have an effect after its client has given up.
    private static let lateEffect = 20 * second

    let plan: PlannedSQSQueue
    /// Whether a `CreateQueue` has succeeded.
    private(set) var exists = false
    private var messages: [String: SentMessage] = [:]
    private var jobs: [Job] = []
    private var jobsByUUID: [String: Job] = [:]
    /// The newest job of each message.
    private var jobsByMessage: [String: Job] = [:]
    private var openPurgeCount = 0
    /// The true time after which no ended purge can remove a new job.
    private var endOfPurges: UInt64 = 0

    init(_ plan: PlannedSQSQueue) { self.plan = plan }

    var name: String { plan.rawValue }

    func newMessage(from sender: String?) -> SentMessage {
        let message = SentMessage(name: "\(name)\(messages.count)", sender: sender)
        messages[message.description] = message
        return message
    }

    private func mayBePurged(_ job: Job) -> Bool {
        openPurgeCount > 0 || job.storedAt <= endOfPurges
    }

    private func delay(of job: Job) -> UInt64 { job.message.delay ?? plan.delay }

    // MARK: The log

    /// Checks an entry of the queue, when the first node applies it.
    func committed(_ chunk: Chunk, _ world: World) {
        let record = world.history.topic(name)
        record.released = []
        record.rolledUpAll = .max
        let problem = world.history.counted(name, chunk, limit: nil)
        world.checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { form in
            record.texts[form.sequence.rawValue] = Array(form.body.payload)
            if !form.body.isRemnant { add(form, world) }
            return true
        }
    }

    private func add(_ form: Message, _ world: World) {
        let uuid = NATSHeaders.text(of: .jobID, in: form.body.headers) ?? ""
        guard form.body.jobOrigin == nil else {
            jobsByUUID[uuid]?.sequence = form.sequence
            return
        }
        let word = String(decoding: form.body.payload.prefix { $0 != 0x20 }, as: UTF8.self)
        guard let message = messages[word], message.body.utf8.elementsEqual(form.body.payload)
        else { return SQSCheck.contents.require(false, "\(word) has another body", world) }
        if let ban = message.ban {
            ban.check.require(false, "\(message) is stored, but \(ban.reason)", world)
        }
        // A purge frees the IDs by which the queue recognizes a repetition.
        let isFirst = jobsByMessage[word].map(mayBePurged) ?? true
        SQSCheck.sends.require(isFirst, "\(message) is stored twice", world)
        SQSCheck.sends.require(jobsByUUID[uuid] == nil, "\(message) repeats the ID \(uuid)", world)
        let job = Job(uuid, message, form, at: world.now)
        jobs.append(job)
        jobsByUUID[uuid] = job
        jobsByMessage[word] = job
    }

    /// Checks that the log has exactly the jobs that no client has removed.
    func checkStoredJobs(_ world: World) {
        let live = world.history.topic(name).live
        for job in jobs {
            if live[job.sequence.rawValue] == nil {
                let isRemoved = job.mayBeDeleted || mayBePurged(job)
                SQSCheck.sends.require(isRemoved, "\(job.message) is lost", world)
            } else {
                let text = "\(job.message) outlasts its delete or purge"
                SQSCheck.deletes.require(job.goneAt == .max, text, world)
            }
        }
    }

    /// Returns the counts once all leases and all short delays have ended.
    func counts(_ world: World) -> Counts {
        let live = world.history.topic(name).live
        let stored = jobs.filter { live[$0.sequence.rawValue] != nil }
        let delayed = stored.count { delay(of: $0) == SentMessage.longDelay }
        return Counts(visible: stored.count - delayed, delayed: delayed)
    }

    // MARK: Responses

    func created(at url: String?, _ world: World) {
        let isRight = url == SQSRequest.url(of: name)
        SQSCheck.responses.require(isRight, "queue \(name) has the URL \(url ?? "")", world)
        exists = true
    }

    /// Checks the attributes of the queue, and returns its counts.
    func described(by attributes: [(name: String, value: SQSElement)], _ world: World) -> Counts {
        func text(_ name: String) -> String {
            attributes.first { $0.name == name }?.value.text ?? ""
        }
        func count(_ kind: String) -> Int { Int(text("ApproximateNumberOfMessages\(kind)")) ?? -1 }
        for (key, value) in plan.attributes {
            let problem = "queue \(name) has '\(text(key))' for \(key)"
            SQSCheck.responses.require(text(key) == value, problem, world)
        }
        return Counts(visible: count(""), hidden: count("NotVisible"), delayed: count("Delayed"))
    }

    func acknowledged(_ message: SentMessage, with result: SQSElement, _ world: World) {
        let uuid = result["MessageId"]?.text ?? ""
        let text = "\(message) is confirmed as '\(uuid)', but no such job has it"
        SQSCheck.sends.require(jobsByUUID[uuid]?.message === message, text, world)
        let isIntact =
            result["MD5OfMessageBody"]?.text == message.bodyChecksum
            && result["MD5OfMessageAttributes"]?.text
                == SentMessage.checksum(of: message.attributes)
        SQSCheck.contents.require(isIntact, "\(message) is confirmed with a wrong checksum", world)
        world.statistics.features.sqs.sends += 1
    }

    /// Checks a job for a pull or a receive that began at the true time `start`.
    func delivered(_ uuid: String, body: String, since start: UInt64, _ world: World) -> Job? {
        guard let job = jobsByUUID[uuid] else {
            SQSCheck.sends.require(false, "queue \(name) returns the unknown job \(uuid)", world)
            return nil
        }
        let message = job.message
        let isSame = body.utf8.elementsEqual(message.body.utf8)
        SQSCheck.contents.require(isSame, "\(message) returns with another body", world)
        let text = "\(message) returns after its delete or purge"
        SQSCheck.deletes.require(start <= job.goneAt, text, world)
        // Cluster time can be slightly ahead of true time.
        let due = MachineClock.trueTime(of: job.created) + delay(of: job) * Self.second
        let isDue = delay(of: job) == 0 || world.now + Self.second / 2 >= due
        SQSCheck.contents.require(isDue, "\(message) returns before the end of its delay", world)
        return job
    }

    /// Checks a message of a receive that has asked for all system attributes.
    func received(
        _ element: SQSElement,
        selector: String?,
        since start: UInt64,
        _ world: World
    ) -> Job? {
        let uuid = element["MessageId"]?.text ?? ""
        guard let job = delivered(uuid, body: element["Body"]?.text ?? "", since: start, world)
        else { return nil }
        let message = job.message
        func require(_ isSame: Bool, _ part: String) {
            SQSCheck.contents.require(isSame, "\(message) returns with a change in \(part)", world)
        }
        let wanted = message.attributes(selectedBy: selector)
        require(Self.attributes(in: element) == wanted, "its attributes")
        require(element["MD5OfBody"]?.text == message.bodyChecksum, "MD5OfBody")
        let checksum = element["MD5OfMessageAttributes"]?.text
        require(checksum == SentMessage.checksum(of: wanted), "MD5OfMessageAttributes")
        let system = element.map("Attributes", xml: "Attribute")
        let expected: [(String, String?)] = [
            ("MessageGroupId", message.group), ("SenderId", message.sender ?? "123456789012"),
            ("SentTimestamp", "\(job.created.rawValue / 1_000_000)"),
        ]
        for (key, text) in expected {
            require(system.first { $0.name == key }?.value.text == text, key)
        }
        world.statistics.features.sqs.receives += 1
        return job
    }

    private static func attributes(in element: SQSElement) -> [SentMessage.Attribute] {
        element.map("MessageAttributes", xml: "MessageAttribute").map { name, value in
            let data = value["BinaryValue"].flatMap { Base64.decode(Array($0.text.utf8)) }
            return SentMessage.Attribute(
                name: name,
                type: value["DataType"]?.text ?? "",
                value: data ?? Array((value["StringValue"]?.text ?? "").utf8)
            )
        }
        .sorted { $0.name < $1.name }
    }

    /// Checks the refusal of a change of visibility, which only a removed message may get.
    func refusedHandle(of job: Job, _ world: World) {
        let text = "a handle of \(job.message) is refused, although the message exists"
        SQSCheck.responses.require(job.mayBeDeleted || mayBePurged(job), text, world)
    }

    /// Notes a confirmed delete.
    func deleted(_ job: Job, _ world: World) {
        job.goneAt = min(job.goneAt, world.now)
        world.statistics.features.sqs.deletes += 1
    }

    /// Notes the start of a purge, and returns the handler for its end.
    func willPurge() -> SQSClient.Handler {
        openPurgeCount += 1
        return { [self, count = jobs.count] response, world in
            let isConfirmed = response?.status == 200
            let isOnlyAttempt = isConfirmed && response?.attempt == 1
            openPurgeCount -= 1
            endOfPurges = max(endOfPurges, world.now + (isOnlyAttempt ? 0 : Self.lateEffect))
            guard isConfirmed else { return }
            for job in jobs[..<count] { job.goneAt = min(job.goneAt, world.now) }
            world.statistics.features.sqs.purges += 1
        }
    }
}
