import WiberBase
import WiberConsumer
import WiberJetStream

/// Checks properties that must hold for any request to the JetStream API.
///
/// An input is a subject, a line feed and a payload.
///
/// 1. Nothing traps.
///
/// 2. A value that was accepted is the same after it has been written and read again.
///
/// 3. An error is valid JSON, and a status has exactly one line, whatever text the client sent.
struct JetStreamProbe {
    private let subject: JetStreamSubject
    private let payload: [UInt8]

    private var stream: ByteString { ByteString(bytes: subject.stream) }
    private var consumer: ByteString { ByteString(bytes: subject.consumer) }

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
        guard let subject = JetStreamSubject(UnsafeRawBufferPointer(rebasing: line)) else { return }
        let probe = JetStreamProbe(
            subject: subject,
            payload: Array(bytes.dropFirst(line.count + 1))
        )
        _ = probe.payload.withUnsafeBytes(APILevel.isRequiredAbove)
        do {
            try probe.parse()
        } catch {
            let response = APIResponse.failure(subject.endpoint, error)
            invariant(APIError(response: response) == error, "an error reads back")
        }
    }

    private func parse() throws(APIError) {
        switch subject.endpoint {
        case .streamCreate, .streamUpdate: try checkStream()
        case .streamDelete: try StreamDeleteRequest.check(payload)
        case .streamNames, .streamList: try check(StreamListRequest.table)
        case .streamInfo: try check(StreamInfoRequest.table)
        case .streamPeerRemove: try check(PeerRemoveRequest.table)
        case .streamStepDown, .consumerStepDown: try check(StepDownRequest.table)
        case .messageDelete: try check(MessageDeleteRequest.table)
        case .streamExport: try check(ExportRequest.table)
        case .streamPromote: try check(PromoteRequest.table)
        case .standbyInfo, .standbyChange: try check(RoleRequest.table)
        case .standbyUsers: try check(UserExportRequest.table)
        case .standbyClose: try check(AccountRole.table)
        case .streamPurge: _ = try StreamPurgeRequest.decode(payload)
        case .streamRedrive: _ = try RedriveRequest(payload: payload)
        case .messageGet: _ = try MessageGetRequest.decode(payload)
        case .consumerCreate, .consumerDurableCreate: try checkConsumer()
        case .consumerInfo, .consumerNames, .consumerList:
            let query = try ConsumerQuery(payload: payload)
            invariant(query.offset >= 0, "an offset is not negative")
        case .consumerPause: _ = try ConsumerRequests.pauseTime(payload)
        case .consumerReset: _ = try ConsumerRequests.resetSequence(payload)
        case .consumerUnacked: _ = try UnackedQuery(payload: payload)
        case .consumerRetry, .consumerTerminate:
            _ = try InterventionRequest(
                subject.endpoint,
                rest: ByteString(bytes: subject.rest),
                payload: payload
            )
        case .jobInfo, .jobGet, .jobCancel, .jobRetry, .jobReschedule, .jobErase:
            try check(JobRequest.table)
        case .queueWorkers: try check(WorkerQuery.table)
        case .moveStart, .moveCancel: try check(MoveRequest.table)
        case .moveList: break
        case .jobList: try check(JobQuery.table)
        case .keyInfo, .keyPause, .keyResume, .keyLimit: try check(KeyRequest.table)
        case .scheduleCreate: try check(ScheduleRequest.table)
        case .scheduleList: try check(ScheduleQuery.table)
        case .queueInfo, .queuePurge, .schedulePause, .scheduleResume, .scheduleDelete,
            .scheduleRun:
            break
        case .pull: checkPull()
        case .acknowledge:
            checkAcknowledgement()
            checkJobAnswer()
        case .flowControl: _ = FlowControlSubject.parse(subject.rest)
        case .streamSnapshot: _ = try SnapshotRequest.decode(payload)
        case .streamRestore: _ = try RestoreRequest(payload, for: stream, defaultReplicas: 1)
        case .accountInfo, .consumerDelete, .directGet, .consumerUnpin, .consumerKeys, .snapshotAck,
            .restoreChunk,
            .streamImport:
            break
        }
    }

    private func check<Request: Equatable>(_ table: FieldTable<Request>) throws(APIError) {
        let request = try table.decodeOptional(payload)
        invariant((try? table.decode(table.encode(request))) == request, "a request reads back")
    }

    private func checkStream() throws(APIError) {
        let request = try StreamConfiguration(payload, for: stream)
        let topic =
            subject.endpoint == .streamCreate
            ? try request.newTopic(defaultReplicas: 1)
            : try request.updated(TopicConfiguration(name: stream, replicas: 3))
        // Clients update a stream by sending back the settings that they were given.
        let echo = StreamConfiguration.table.encode(StreamConfiguration(topic))
        let updated = try? StreamConfiguration(echo, for: stream).updated(topic)
        invariant(updated == topic, "a stream's settings read back")
    }

    private func checkConsumer() throws(APIError) {
        let request = try create(payload)
        let settings = request.configuration
        let echo = settings.json(stream: stream, action: request.action)
        invariant((try? create(echo)) == request, "a consumer's settings read back")
        invariant(settings.refusal(ofUpdateTo: settings) == nil, "an update may change nothing")
        invariant(settings.samplePercent <= 100, "a sample is a share")
        let info = ConsumerInfo(configuration: settings, created: Timestamp(rawValue: 1))
        let response = APIResponse.success(subject.endpoint) {
            info.writeFields(into: &$0, stream: stream, now: info.created, explains: true)
        }
        invariant((try? ConsumerInfo(json: response)) == info, "a consumer's state reads back")
    }

    private func create(_ payload: [UInt8]) throws(APIError) -> ConsumerCreateRequest {
        try ConsumerCreateRequest(
            payload: payload,
            endpoint: subject.endpoint,
            stream: stream,
            consumer: consumer,
            filter: ByteString(bytes: subject.rest),
            topic: TopicConfiguration(name: stream, replicas: 3)
        )
    }

    private func checkPull() {
        switch payload.withUnsafeBytes(PullRequest.parse) {
        case .success(let request):
            invariant(request.batch > 0, "a pull asks for a message")
            invariant(
                request.json.withUnsafeBytes(PullRequest.parse) == .success(request),
                "a pull reads back"
            )
        case .failure(let error):
            let headers = error.status.headers(stream: stream, consumer: consumer)
            invariant(headers.count { $0 < 32 } == 4, "a status has one line")
        }
    }

    private func checkJobAnswer() {
        switch Self.answer(in: payload) {
        case .success(let answer):
            invariant(Self.answer(in: answer.payload) == .success(answer), "an answer reads back")
        case .failure(let error):
            invariant(APIError(response: error.answerPayload) == error, "a refusal reads back")
        }
    }

    private static func answer(in payload: [UInt8]) -> Result<JobAnswer, APIError> {
        payload.withUnsafeBytes { bytes in
            Result { () throws(APIError) in try JobAnswer(payload: bytes) }
        }
    }

    private func checkAcknowledgement() {
        _ = payload.withUnsafeBytes(Acknowledgement.init)
        guard let delivery = AckSubject.parse(subject.rest) else { return }
        var numbers: [UInt8] = []
        AckSubject.append(delivery, to: &numbers)
        invariant(
            numbers.withUnsafeBytes(AckSubject.parse) == delivery,
            "an ack subject reads back"
        )
    }
}
