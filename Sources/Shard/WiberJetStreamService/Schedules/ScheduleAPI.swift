import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Answers `SCHEDULE.*` as the leader of a job queue.
struct ScheduleAPI {
    private let groups: GroupTable
    private let schedules: NamedSchedules
    private let responder: Responder

    init(_ lower: JetStreamDependencies, _ responder: Responder) {
        groups = lower.replicas.groups
        schedules = lower.broker.schedules
        self.responder = responder
    }

    /// Performs a request of a user with these rules, or of an unrestricted one.
    func perform(_ given: APIRequest, with grant: PublishGrant?, _ slot: GroupSlot) {
        var request = given
        request.payload = []
        do throws(APIError) {
            try checkQueue(of: request, slot)
            try schedules.submit(Self.parse(given, grant), slot) { [request, responder] result in
                switch result {
                case .failure(let error): responder.fail(request, error)
                case .success(let page) where request.endpoint == .scheduleList:
                    responder.respond(to: request) { SchedulePage.table.write(page, into: &$0) }
                case .success(let page):
                    responder.respond(to: request) {
                        ScheduleInfo.table.write(page.schedules[0], into: &$0)
                    }
                }
            }
        } catch {
            responder.fail(request, error)
        }
    }

    private func checkQueue(of request: APIRequest, _ slot: GroupSlot) throws(APIError) {
        let topic = groups[slot].configuration
        guard !topic.isInert else { throw .schedule(topic.inertText) }
        guard topic.isJobQueue else { throw Self.refusal(ofTopic: request.stream) }
    }

    /// Checks a step of a plan, as far as it does not depend on the stored schedules.
    static func rehearse(
        _ request: APIRequest,
        in topic: TopicConfiguration,
        _ shard: ShardContext
    ) throws(APIError) {
        guard topic.isJobQueue else { throw refusal(ofTopic: topic.name) }
        guard case .change(_, .create(let settings), _) = try parse(request, nil) else { return }
        try ScheduleRules(topic, shard).check(settings)
    }

    private static func refusal(ofTopic name: ByteString) -> APIError {
        .schedule(
            "Topic \(name) is not a job queue, so it has no named schedules."
                + " Create a queue with `wiber queue add`."
        )
    }

    private static func parse(
        _ request: APIRequest,
        _ grant: PublishGrant?
    ) throws(APIError) -> NamedSchedules.Request {
        let change: NamedSchedules.Change
        var condition: ByteString = ""
        switch request.endpoint {
        case .scheduleCreate:
            let settings = try ScheduleRequest.table.decode(request.payload)
            condition = try EditCondition.digest(in: request.payload)
            // A text that is too long is refused anyway, and would be slow to normalize.
            change = .create(settings.cron.utf8.count > 1_024 ? settings : settings.normalized)
        case .schedulePause: change = .pause
        case .scheduleResume: change = .resume
        case .scheduleDelete: change = .delete
        case _:
            let after = try ScheduleQuery.table.decodeOptional(request.payload).after
            guard after.isEmpty || ScheduleRequest.isValid(name: after) else { throw .badRequest }
            return .list(after: after)
        }
        let name = request.consumer.text
        guard ScheduleRequest.isValid(name: name) else { throw .schedule(ScheduleRequest.nameRule) }
        return .change(name: name, change) { [condition] old in
            if let old, grant?.permits(old.subject) == false { return .foreignSchedule(name) }
            let isStale =
                !condition.isEmpty && condition != old.map { EditCondition(allOf: $0).digest }
            return isStale ? .editConflict : nil
        }
    }
}

extension Endpoint {
    /// Whether the request is about the named schedules of a job queue.
    var isScheduleRequest: Bool {
        switch self {
        case .scheduleCreate, .scheduleList, .schedulePause, .scheduleResume, .scheduleDelete: true
        case _: false
        }
    }
}
