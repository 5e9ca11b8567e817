import WiberBase
import WiberBroker
import WiberJSON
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
            try Self.check(queue: groups[slot].configuration)
            let wanted = try Self.parse(given, grant)
            let isFull = try lacksPlannedSpace(given, slot)
            try schedules.submit(wanted, slot) { [request, responder] result in
                switch result {
                case .failure(let error): responder.fail(request, error)
                case .success(let page) where request.endpoint == .scheduleList:
                    responder.respond(to: request) {
                        SchedulePage.table.write(page, into: &$0)
                        if isFull { $0.field(PlannedState.fullField, true) }
                    }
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

    /// Returns whether a list asks about the space for a schedule, and the queue lacks it.
    private func lacksPlannedSpace(
        _ request: APIRequest,
        _ slot: GroupSlot
    ) throws(APIError) -> Bool {
        guard request.endpoint == .scheduleList else { return false }
        let length = try ScheduleQuery.table.decodeOptional(request.payload).plannedLength
        return length > 0 && !schedules.hasSpace(forLength: Int(Int32(clamping: length)), slot)
    }

    /// Performs a step of a plan on the copy of a queue's schedules.
    static func rehearse(
        _ request: APIRequest,
        in topic: TopicConfiguration,
        on stored: inout [String: ScheduleRequest],
        _ shard: ShardContext,
        hasSpace: (ScheduleRequest) -> Bool
    ) throws(APIError) {
        try Self.check(queue: topic)
        guard case .change(let name, let change, let check) = try parse(request, nil) else {
            return
        }
        if case .create(let new) = change { try ScheduleRules(topic, shard).check(new) }
        let old = stored[name]
        if let refusal = check(old) { throw refusal }
        switch change {
        case .create(let new):
            try ScheduleRules.admit(new, replacing: old, among: stored.count) { hasSpace(new) }
            stored[name] = new
        case .pause, .resume, .delete:
            guard old != nil else { throw .noSchedule(name) }
            if case .delete = change { stored[name] = nil }
        }
    }

    private static func check(queue topic: TopicConfiguration) throws(APIError) {
        guard !topic.isInert else { throw .schedule(topic.inertText) }
        guard topic.isJobQueue else {
            throw .schedule(
                "Topic \(topic.name) is not a job queue, so it has no named schedules."
                    + " Create a queue with `wiber queue add`."
            )
        }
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
