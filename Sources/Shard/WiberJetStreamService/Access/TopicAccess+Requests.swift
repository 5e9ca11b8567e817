import WiberAuth
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberSettings
import WiberShardContext
import WiberTopic

/// Checks what a request would read or write, beyond the permission for its API subject.
extension TopicAccess {
    /// Checks a JetStream request.
    ///
    /// A payload that cannot be parsed passes, because its performer rejects it in the same way.
    func check(_ message: NATSPublish, _ subject: JetStreamSubject) throws(Forbidden) {
        guard !subject.endpoint.isDataPath else { return }
        let request = APIRequest(subject, message, in: account)
        let (topic, payload) = (request.stream, request.payload)
        switch request.endpoint {
        case .streamCreate, .streamUpdate:
            guard let new = try? StreamConfiguration(payload, for: topic) else { return }
            let isNew = request.endpoint == .streamCreate
            try checkSettings(new, of: topic, isNew: isNew)
            if (try? StandbyOrigin.field.decode(payload)) != nil { try checkStandby() }
        case .streamExport, .consumerKeys: try checkRead(of: topic, filters: [])
        case .streamImport, .streamPromote, .standbyChange: try checkStandby()
        case .streamDelete: if topic == TopicConfiguration.supervisorName { try checkStandby() }
        case .consumerCreate, .consumerDurableCreate:
            guard let consumer = ConsumerCreateRequest.uncheckedSettings(payload) else { return }
            try checkRead(of: topic, filters: consumer.filters)
            try check(consumer.destinations, of: topic)
        case .messageGet:
            guard let get = try? MessageGetRequest.decode(payload) else { return }
            let last = get.startTime == nil ? get.lastSubject : ""
            try checkRead(of: topic, filters: [get.nextSubject.isEmpty ? last : get.nextSubject])
        case .directGet:
            let get = try? DirectGetRequest(subject: subject.afterStream, payload: message.payload)
            if let get { try checkRead(of: topic, filters: get.selection.filters) }
        case .streamRedrive:
            guard let redrive = try? RedriveRequest(payload: payload) else { return }
            try checkRead(ofJobsIn: topic, filters: [redrive.subject])
            try checkWrite(to: redrive.topic)
        case .consumerUnacked:
            guard (try? UnackedQuery(payload: payload))?.wantsSubjects == true else { return }
            try checkRead(of: topic, filters: [])
        case .consumerInfo: try checkResetQuery(request)
        case .consumerRetry, .consumerTerminate:
            guard !request.consumer.isEmpty else { return }
            let acknowledgements = ByteString(
                Endpoint.acknowledge.subject(topic, request.consumer, ">")
            )
            guard permissions.mayPublish(toAll: Array(acknowledgements.utf8)) else {
                throw Forbidden(publishTo: acknowledgements)
            }
        case .streamSnapshot:
            try checkRead(of: topic, filters: [])
            if let snapshot = try? SnapshotRequest.decode(payload) {
                try check(snapshot.destinations, of: topic)
            }
        case .streamRestore:
            guard let new = try? RestoreRequest.uncheckedSettings(payload) else { return }
            try checkSettings(new, of: topic, isNew: true)
        case .jobInfo, .jobGet, .jobCancel, .jobRetry, .jobReschedule, .jobErase, .jobList,
            .queueWorkers:
            try checkJobs(request)
        case .queueInfo, .queuePurge, .keyInfo, .keyPause, .keyResume, .keyLimit: break
        case .moveList, .moveCancel: break
        case .moveStart:
            guard let move = try? MoveRequest.table.decodeOptional(payload) else { return }
            try checkMoveTask(in: topic, to: move.destination)
        case .scheduleCreate:
            guard let schedule = try? ScheduleRequest.table.decode(payload) else { return }
            try checkPublish(to: ByteString(schedule.subject))
        case .scheduleList, .schedulePause, .scheduleResume, .scheduleDelete, .scheduleRun:
            try checkRead(of: topic, filters: [])  // The response has subjects and payloads.
        case .accountInfo, .streamNames, .streamList, .streamPeerRemove, .streamInfo,
            .streamPurge, .streamStepDown, .messageDelete, .consumerDelete,
            .consumerNames, .consumerList, .consumerPause, .consumerReset, .consumerStepDown, .pull,
            .acknowledge, .flowControl, .consumerUnpin, .snapshotAck, .restoreChunk, .standbyInfo,
            .standbyClose, .standbyUsers:
            break
        }
    }

    /// Checks what a move task reads and writes.
    func checkMoveTask(in queue: ByteString, to destination: ByteString) throws(Forbidden) {
        try checkRead(of: queue, filters: [])
        try checkMove(from: queue, to: destination)
    }

    /// Refuses the check of a reset that the user may not make.
    private func checkResetQuery(_ request: APIRequest) throws(Forbidden) {
        guard let query = try? ConsumerQuery(payload: request.payload), query.resetSequence > 0,
            !query.isResetByOther, !request.consumer.isEmpty
        else { return }
        let reset = Endpoint.consumerReset.subject(request.stream, request.consumer)
        try checkPublish(to: ByteString(reset))
    }

    /// Refuses a request whose response could show the subject or the error of a denied job.
    private func checkJobs(_ request: APIRequest) throws(Forbidden) {
        guard let queue = configuration(of: request.stream)?.intended.stream.queue else { return }
        let filters = queue.filters(forKey: request.consumer.utf8).map { ByteString(bytes: $0) }
        try checkRead(ofJobsIn: request.stream, filters: filters)
        // A task is a part of a payload.
        guard FrameworkTask.isWanted(by: request.endpoint, request.payload) else { return }
        let key: ByteString = request.consumer.isEmpty ? "*" : request.consumer
        let tokens: [ByteString] = queue.keyToken > 0 ? [request.stream, key] : [request.stream]
        try checkPublish(toAll: [Endpoint.jobGet.subject(bytes: tokens.map(\.utf8))])
    }

    /// Checks an admin command, which needs the permission for its JetStream subject.
    func check(_ command: AdminCommand) throws(Forbidden) {
        func require(_ endpoint: Endpoint, _ topic: some UTF8Text) throws(Forbidden) {
            try checkPublish(to: ByteString(endpoint.subject(topic)))
        }
        switch command {
        case .createTopic(let topic):
            try require(topic.isRestoring ? .streamRestore : .streamCreate, topic.name)
            try checkSettings(StreamConfiguration(topic), of: topic.name, isNew: true)

        case .updateTopic(let name, let changes):
            try require(.streamUpdate, name)
            var missing = TopicConfiguration(name: name, replicas: 1)
            missing.subjects = []
            let new = changes.applied(to: configuration(of: ByteString(name)) ?? missing)
            try checkSettings(StreamConfiguration(new), of: new.name, isNew: false)
        case .moveTopic(let name, _), .setReplicas(let name, _): try require(.streamUpdate, name)
        case .deleteTopic(let name):
            if ByteString(name) == TopicConfiguration.supervisorName { try checkStandby() }
            try require(.streamDelete, name)
        case .transfer(let name, _): try require(.streamStepDown, name)
        case .purge(let name, _), .keep(let name, _), .purgeSubject(let name, _, _, _):
            try require(.streamPurge, name)
        case .remove(let name, _), .erase(let name, _): try require(.messageDelete, name)
        case .importBlock(let name, let block):
            if configuration(of: ByteString(name))?.hasStoredSettings == true { try checkStandby() }
            try require(.streamRestore, name)
            try checkDelayedMessages(in: block, of: ByteString(name))
            try checkMovingJobs(in: block, of: ByteString(name))
            try checkConsumers(in: block, of: ByteString(name))
        case .finishRestore(let name): try require(.streamRestore, name)
        case .beginBackup(let name): try checkSubscription(to: ByteString(name))
        case .readMessage(let name, let query):
            let subject = query.subject.map { ByteString(bytes: $0) }
            try checkSubscription(to: ByteString(name), subject: subject)
        case .jetStream(let subject, let payload):
            try check("\(Endpoint.apiRoot)\(subject)", payload)
        case .mqtt(.removeSession): try require(.messageDelete, TopicKind.mqtt.topic("sessions"))
        case .restricted(_, let inner), .authored(_, let inner): try check(inner)
        case .balance, .balanceLeaders, .drain, .addNode, .removeNode, .replaceNode, .readBackup,
            .endBackup, .confirmState, .checkQueue, .note, .changeUsers, .mqtt(.listSessions),
            .acceptLoss, .decideAccess:
            break  // The user's role decides.
        }
    }

    /// Checks the messages that are restored into a delay queue, which the node will publish.
    private func checkDelayedMessages(in bytes: [UInt8], of queue: ByteString) throws(Forbidden) {
        guard queue.starts(with: DelayQueue.namePrefix),
            configuration(of: queue)?.stream.isDelayQueue != false,
            let block = try? MessageBlock(Block.decode(bytes[...]))
        else { return }
        let target = ByteString(bytes: queue.utf8.dropFirst(DelayQueue.namePrefix.utf8.count))
        var subjects: Set<ByteString> = []
        for message in block.messages where !message.isRemnant {
            message.body.withUnsafeBytes { bytes in
                guard let body = try? MessageBody.decode(bytes) else { return }
                // A queue stores a subject after one more token.
                let stored = body.subject.map { Array($0) } ?? []
                let subject = stored.drop { $0 != UInt8(ascii: ".") }.dropFirst()
                subjects.insert(ByteString(bytes: subject))
                guard let scope = NATSHeaders.text(of: .rollup, in: body.headers),
                    scope != "sub" || subject.contains(where: "*>".utf8.contains)
                else { return }
                subjects.insert(ByteString(Endpoint.streamPurge.subject(target)))
            }
        }
        try checkPublish(toAll: subjects.sorted().map(\.utf8))
    }

    /// Checks the destinations of the departing jobs and the tasks that are restored into a queue.
    private func checkMovingJobs(in bytes: [UInt8], of queue: ByteString) throws(Forbidden) {
        guard configuration(of: queue)?.intended.isJobQueue != false,
            let block = try? MessageBlock(Block.decode(bytes[...]))
        else { return }
        var destinations: Set<ByteString> = []
        for message in block.messages {
            message.body.withUnsafeBytes { bytes in
                guard let body = try? MessageBody.decode(bytes) else { return }
                if let departure = JobDeparture(body), departure.source == queue {
                    destinations.insert(departure.destination)
                }
                guard body.jobForm == .tasks,
                    let task = MoveTasks(stored: body.payload, in: queue).active
                else { return }
                destinations.insert(task.destination)
            }
        }
        for name in destinations.sorted() { try checkMove(from: queue, to: name) }
    }

    private func checkConsumers(in bytes: [UInt8], of topic: ByteString) throws(Forbidden) {
        let isQueue: Bool = configuration(of: topic)?.intended.isJobQueue == true
        for consumer in Self.consumers(in: bytes) {
            // A restored queue keeps its dead jobs itself, whichever topic its backup names.
            let destinations: [Destination] = consumer.destinations.filter { destination in
                guard case .deadLetters = destination else { return true }
                return !isQueue
            }
            try check(destinations, of: topic)
        }
    }

    /// The consumers in a block of a backup; none if it is invalid, which its performer rejects.
    private static func consumers(in bytes: [UInt8]) -> [ConsumerConfiguration] {
        guard let block = try? ConsumerBlock(Block.decode(bytes[...])) else { return [] }
        return block.records.withUnsafeBytes { records in
            (try? CheckpointPiece(records, nextSequence: block.nextSequence))?.configurations ?? []
        }
    }

    /// Checks what the settings in a request would read or write, but not its subject.
    func check(settingsIn subject: [UInt8], _ payload: [UInt8]) throws(Forbidden) {
        try StoredRequest(subject: subject, reply: nil, payload: payload).withMessage { message in
            Result { () throws(Forbidden) in
                if let parsed = JetStreamSubject(message.subject) { try check(message, parsed) }
            }
        }.get()
    }

    private func check(_ subject: String, _ payload: [UInt8]) throws(Forbidden) {
        let request = StoredRequest(subject: Array(subject.utf8), reply: nil, payload: payload)
        try request.withMessage { message in
            Result { () throws(Forbidden) in
                guard let parsed = JetStreamSubject(message.subject) else { return }
                // The list of topics is monitoring, which the role alone grants.
                var needsPermission =
                    parsed.endpoint != .streamList && parsed.endpoint != .standbyInfo
                // The unacknowledged messages and the keys are part of a consumer's state.
                if parsed.endpoint == .consumerUnacked || parsed.endpoint == .consumerKeys,
                    !permissions.deniesPublish(to: message.subject)
                {
                    let topic = ByteString(bytes: parsed.stream)
                    let consumer = ByteString(bytes: parsed.consumer)
                    let info = Endpoint.consumerInfo.subject(topic, consumer)
                    needsPermission = !permissions.mayPublish(to: info)
                }
                if needsPermission { try checkPublish(to: ByteString(bytes: parsed.canonical)) }
                // A command reaches the leader without the rules that protect other users' schedules.
                if parsed.endpoint.isScheduleRequest, parsed.endpoint.isAdministrative {
                    try checkWrite(to: ByteString(bytes: parsed.stream))
                }
                try check(message, parsed)
            }
        }.get()
    }
}

extension DirectGetRequest.Selection {
    fileprivate var filters: [ByteString] {
        let patterns: [SubjectPattern] =
            switch self {
            case .at, .next(nil, _): []
            case .last(let pattern), .next(let pattern?, _): [pattern]
            case .lastOfEach(let patterns, _, _): patterns
            }
        return patterns.map { ByteString(bytes: $0.bytes) }
    }
}
