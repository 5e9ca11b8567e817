import WiberBase
import WiberJetStream
import WiberMeta

/// Changes the job queue of one cluster, and checks that it has the changes which it must have.
final class QueueAuditor {
    /// A change that no later request undoes.
    enum Change: Hashable, Comparable {
        case schedule
        case pause(key: String)
        case cancel(id: String)
    }

    private let site: FailoverSite
    private let checker: FailoverChecker
    private let session: NATSSession
    private let queue = PlannedQueue.keyed
    private var changeCount = 0

    init(of site: FailoverSite, _ checker: FailoverChecker, _ session: NATSSession) {
        self.site = site
        self.checker = checker
        self.session = session
    }

    func act(_ random: inout RandomSource) {
        guard site.role.state == .primary, !checker.isMixed else { return }
        let owed = checker.changes(owedBy: site)
        if random.chance(perMille: 500), let change = random.pick(owed) { verify(change) }
        guard random.chance(perMille: 100) else { return }
        changeCount += 1
        let name = "\(site.name)\(changeCount)"
        if !owed.contains(.schedule) {
            addSchedule()
        } else if random.chance(perMille: 300) {
            ask("PAUSE", key: name) { [unowned self] _ in
                checker.didMake(.pause(key: name), at: site)
            }
        } else {
            cancelNewJob(name, isDelayed: random.chance(perMille: 500))
        }
    }

    private func addSchedule() {
        let subject = queue.subject(ScheduleChecker.tenant)
        let json =
            #"{"cron":"@every 1s","subject":"\#(subject)","payload":"\#(ScheduleChecker.payload)"}"#
        call("SCHEDULE.CREATE.\(queue.name).tick", json, ScheduleInfo.table) { [unowned self] _ in
            checker.didMake(.schedule, at: site)
        }
    }

    private func cancelNewJob(_ id: String, isDelayed: Bool) {
        let headers = ["Nats-Msg-Id: \(id)"] + (isDelayed ? ["Wiber-Delay: 1h"] : [])
        session.request(queue.subject("audit"), Array(id.utf8), headers: headers, site.world) {
            [unowned self] reply, _ in
            guard !reply.isRefusal else { return }
            ask("CANCEL", job: id) { [unowned self] status in
                if status.state == .canceled { checker.didMake(.cancel(id: id), at: site) }
            }
        }
    }

    private func verify(_ change: Change) {
        let require = { [checker, site] (holds: Bool) in
            if !holds { checker.fail("the queue of \(site.name) has lost the change \(change)") }
        }
        switch change {
        case .schedule:
            call("SCHEDULE.LIST.\(queue.name)", "{}", SchedulePage.table) {
                require($0.schedules.first?.nextRun != nil)
            }
        case .pause(let key): ask("INFO", key: key) { require($0.isPaused) }
        case .cancel(let id): ask("INFO", job: id) { require($0.state == .canceled) }
        }
    }

    private func ask(_ verb: String, key: String, then: @escaping (KeyStatus) -> Void) {
        let endpoint = "CONSUMER.KEY.\(verb).\(queue.name).\(JobQueue.consumerName)"
        call(endpoint, #"{"key":"\#(key)"}"#, KeyStatus.table, then: then)
    }

    private func ask(_ verb: String, job id: String, then: @escaping (JobStatus) -> Void) {
        let endpoint = "JOB.\(verb).\(queue.scope(of: "audit"))"
        call(endpoint, #"{"id":"\#(id)"}"#, JobStatus.table, then: then)
    }

    /// Passes on a successful response, if the cluster has been the same primary since the request.
    private func call<Response>(
        _ endpoint: String,
        _ json: String,
        _ table: FieldTable<Response>,
        then: @escaping (Response) -> Void
    ) {
        let role = site.role
        session.request("$JS.API.\(endpoint)", Array(json.utf8), site.world) {
            [unowned self] reply, _ in
            guard !reply.isRefusal, role.state == .primary, site.role == role, !checker.isMixed
            else { return }
            guard let response = try? table.decode(reply.payload) else {
                return checker.fail("\(endpoint) has a bad response")
            }
            then(response)
        }
    }
}
