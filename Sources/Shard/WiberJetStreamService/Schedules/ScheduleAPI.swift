import WiberBase
import WiberBroker
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Answers `SCHEDULE.*` as the leader of a job queue.
struct ScheduleAPI {
    private let services: QueueServices
    private let groups: GroupTable
    private let schedules: NamedSchedules
    private let responder: Responder

    init(_ services: QueueServices, _ responder: Responder) {
        self.services = services
        groups = services.lower.replicas.groups
        schedules = services.lower.broker.schedules
        self.responder = responder
    }

    /// Performs a request of a user with these rules, or of an unrestricted one.
    func perform(_ given: APIRequest, with grant: PublishGrant?, _ slot: GroupSlot) {
        var request = given
        request.payload = []
        do throws(APIError) {
            try Self.check(queue: groups[slot].configuration)
            let wanted = try Self.parse(given, grant)
            let query: ScheduleQuery? =
                request.endpoint == .scheduleList
                ? try ScheduleQuery.table.decodeOptional(given.payload) : nil
            let isFull: Bool = lacksSpace(planned: query?.plannedLength ?? 0, slot)
            try schedules.submit(wanted, slot) { [request] result in
                switch result {
                case .failure(let error): responder.fail(request, error)
                case .success(let page) where query?.isBrief == false && !page.schedules.isEmpty:
                    addRuns(to: page, isFull: isFull, request, slot)
                case .success(let page): respond(with: page, isFull: isFull, to: request)
                }
            }
        } catch {
            responder.fail(request, error)
        }
    }

    private func addRuns(
        to page: SchedulePage,
        isFull: Bool,
        _ request: APIRequest,
        _ slot: GroupSlot
    ) {
        do throws(APIError) {
            let task = try QueueTask(request, key: "", slot, services) { [responder] in
                responder.fail(request, $0)
            }
            let listing = RunListing(page, task) { complete in
                task.confirm { respond(with: complete, isFull: isFull, to: request) }
            }
            try services.tasks.admit(task, start: listing.start)
        } catch {
            responder.fail(request, error)
        }
    }

    private func respond(with page: SchedulePage, isFull: Bool, to request: APIRequest) {
        responder.respond(to: request) { json in
            switch request.endpoint {
            case .scheduleList:
                SchedulePage.table.write(page, into: &json)
                if isFull { json.field(PlannedState.fullField, true) }
            case .scheduleRun: JobStatus.table.write(page.schedules[0].lastRuns[0], into: &json)
            case _: ScheduleInfo.table.write(page.schedules[0], into: &json)
            }
        }
    }

    /// Returns whether a list asks about the space for a schedule, and the queue lacks it.
    private func lacksSpace(planned length: UInt64, _ slot: GroupSlot) -> Bool {
        length > 0 && !schedules.hasSpace(forLength: Int(Int32(clamping: length)), slot)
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
        case .pause, .resume, .delete, .run:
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
        case .scheduleRun: change = .run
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
        case .scheduleCreate, .scheduleList, .schedulePause, .scheduleResume, .scheduleDelete,
            .scheduleRun:
            true
        case _: false
        }
    }
}
