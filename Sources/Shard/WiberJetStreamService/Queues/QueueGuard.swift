import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext
import WiberSubject

/// The rules for a change of a queue's topic that depend on its jobs and schedules
/// (docs/design/jobs.md#creating-and-editing-a-queue).
///
/// Each interface that can change a topic asks here first.
final class QueueGuard {
    /// Takes the refusal of a change, or the reason why the queue's leader could not be asked.
    typealias Verdict = (APIError?) -> Void

    private static let requestsMax: Int = 1_024
    /// The time for the leader's answer, which includes an election.
    private static let patience: Instant.Span = .seconds(8)

    private let shard: ShardContext
    private let requester: Requester
    private let lane: RequestLane

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        requester = lower.requester
        lane = RequestLane(shard, lower.steps, limit: Self.requestsMax)
    }

    /// Whether a change needs the queue's leader.
    static func concerns(_ old: TopicConfiguration, _ new: TopicConfiguration) -> Bool {
        old.isJobQueue && (lowersDelay(old, new) || dropsSubjects(old, new))
    }

    /// Checks a change, after which the queue has `consumer`, or else the consumer that it has now.
    ///
    /// The schedules with the names in `replaced` do not count.
    func check(
        _ old: TopicConfiguration,
        _ new: TopicConfiguration,
        consumer: JSONObject? = nil,
        replaced: Set<ByteString> = [],
        then verdict: @escaping Verdict
    ) {
        guard old.isJobQueue else { return verdict(nil) }
        checkDelay(old, new, consumer) { [unowned self] refusal in
            guard refusal == nil, Self.dropsSubjects(old, new) else { return verdict(refusal) }
            checkSchedules(after: "", against: new, replaced, verdict)
        }
    }

    /// Returns the settings of a queue, for which it asks the leader about the consumer.
    func plan(
        of topic: TopicConfiguration,
        then completion: @escaping (Result<QueuePlan, APIError>) -> Void
    ) {
        let query: [UInt8] = Array(#"{"wiber_current":true}"#.utf8)
        ask(.consumerInfo, query, about: topic.qualifiedName) { response in
            completion(
                response.map { json in
                    let info: JSONObject? = JSONObject(json)
                    var plan = QueuePlan(
                        topic: topic,
                        consumer: info?.object("config") ?? JSONObject()
                    )
                    // A leader of version 0.4 reports no digest.
                    plan.digests.consumer = info?.text(EditCondition.reportedField).map {
                        ByteString($0)
                    }
                    return plan
                }
            )
        }
    }

    private static func lowersDelay(_ old: TopicConfiguration, _ new: TopicConfiguration) -> Bool {
        new.stream.queue?.delay ?? 0 < old.stream.queue?.delay ?? 0
    }

    private static func dropsSubjects(_ old: TopicConfiguration, _ new: TopicConfiguration) -> Bool
    {
        !Set(old.subjects).isSubset(of: new.subjects)
    }

    /// Refuses a shorter `delay` with which the new jobs of an ordered key would overtake others.
    private func checkDelay(
        _ old: TopicConfiguration,
        _ new: TopicConfiguration,
        _ consumer: JSONObject?,
        _ verdict: @escaping Verdict
    ) {
        guard Self.lowersDelay(old, new) else { return verdict(nil) }
        guard let consumer else {
            return plan(of: old) { [unowned self] result in
                switch result {
                case .success(let current): checkDelay(old, new, current.consumer, verdict)
                case .failure(let error):
                    verdict(error.code == APIError.consumerNotFound.code ? nil : error)
                }
            }
        }
        guard QueuePlan(topic: new, consumer: consumer).isOrdered else { return verdict(nil) }
        ask(.queueInfo, [], about: old.qualifiedName) { response in
            do throws(APIError) {
                // A job that waits to replace another one has its due time already.
                let jobs: JobCounts = try QueueInfo.table.decode(try response.get()).jobs
                verdict(
                    jobs.delayed == 0 && jobs.blocked == 0 ? nil : .overtakingJobs(in: old.name)
                )
            } catch {
                verdict(error)
            }
        }
    }

    /// Refuses subjects with which a schedule would miss all its runs.
    private func checkSchedules(
        after position: String,
        against new: TopicConfiguration,
        _ replaced: Set<ByteString>,
        _ verdict: @escaping Verdict
    ) {
        var query: ScheduleQuery = .brief
        query.after = position
        ask(.scheduleList, ScheduleQuery.table.encode(query), about: new.qualifiedName) {
            [unowned self] response in
            let page: SchedulePage
            do throws(APIError) { page = try SchedulePage.table.decode(try response.get()) } catch {
                return verdict(error)
            }
            shard.work.charge(steps: page.schedules.count * new.subjects.count)
            let stranded: ScheduleInfo? = page.schedules.first { schedule in
                !schedule.isPaused && !replaced.contains(ByteString(schedule.name))
                    && !new.subjects.contains {
                        Subject.overlaps($0.utf8, Array(schedule.settings.subject.utf8))
                    }
            }
            if let stranded { return verdict(.stranded(stranded, in: new.name)) }
            guard !page.next.isEmpty else { return verdict(nil) }
            checkSchedules(after: page.next, against: new, replaced, verdict)
        }
    }

    private func ask(
        _ endpoint: Endpoint,
        _ payload: [UInt8],
        about queue: TopicName,
        then completion: @escaping (Result<[UInt8], APIError>) -> Void
    ) {
        requester.ask(endpoint, payload, about: queue, in: lane, patience: Self.patience) {
            [shard] outcome in
            let response: Result<[UInt8], APIError> = outcome.response
            shard.work.charge(formatted: (try? response.get().count) ?? 0)
            completion(response)
        }
    }
}
