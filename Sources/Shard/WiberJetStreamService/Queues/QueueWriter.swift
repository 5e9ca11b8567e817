import WiberAuth
import WiberBase
import WiberBroker
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberSettings
import WiberShardContext

/// Checks the halves of a queue for the ``QueueEditor``, and then writes them one after the other.
///
/// It sends only requests that a leader of version 0.4 knows.
final class QueueWriter {
    private static let requestsMax: Int = 4_096
    /// The time for one write, which includes an election and a slow disk.
    private static let patience: Instant.Span = .seconds(20)

    private let groups: GroupTable
    private let publisher: Publisher
    private let requester: Requester
    private let responder: Responder
    private let streams: StreamEditor
    private let plans: PlanChecker
    private let rules: QueueGuard
    private let lane: RequestLane

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ streams: StreamEditor,
        _ rules: QueueGuard
    ) {
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        requester = lower.requester
        plans = PlanChecker(lower)
        lane = RequestLane(lower.shard, lower.steps, limit: Self.requestsMax)
        self.responder = responder
        self.streams = streams
        self.rules = rules
    }

    /// Sends the requests that give a queue the settings `new`; `old` is `nil` without a consumer.
    ///
    /// `progress` notes that a half was written.
    func write(
        _ halves: [QueuePlan.Request],
        of new: QueuePlan,
        replacing old: QueuePlan?,
        by caller: QueueCaller,
        _ progress: QueueProgress,
        then verdict: @escaping QueueGuard.Verdict
    ) {
        do { try check(halves, of: new, replacing: old, by: caller) } catch {
            return verdict(error)
        }
        let name = TopicName(new.topic.name, in: caller.account)
        let group: GroupID? = groups.slotOfName[name].map { groups[$0].id }
        let target = Target(name: name, group: group, caller: caller, progress: progress)
        guard let old else { return send(halves[...], to: target, verdict) }
        rules.check(old.topic, new.topic, consumer: new.consumer) { [unowned self] refusal in
            if let refusal { return verdict(refusal) }
            // This comes last, so that no user confirms an edit that is then refused.
            if caller.keepsData, let action = old.topic.deletion(byChangeTo: new.topic) {
                return verdict(.needsConfirmation(to: action))
            }
            send(halves[...], to: target, verdict)
        }
    }

    // MARK: Checking

    private func check(
        _ halves: [QueuePlan.Request],
        of new: QueuePlan,
        replacing old: QueuePlan?,
        by caller: QueueCaller
    ) throws(APIError) {
        for half in halves {
            do { try authorize(half, by: caller, isEdit: old != nil) } catch {
                throw error.apiError
            }
        }
        var topic: TopicConfiguration = new.topic
        for half in halves where !half.endpoint.isConsumerRequest {
            topic = try streams.rehearse(try APIRequest(half, in: caller.account))
        }
        for half in halves where half.endpoint.isConsumerRequest {
            var existing: [ByteString: PlannedState.Consumer] = [:]
            if let old {
                let settings = try ConsumerCreateRequest.reportedSettings(old.consumer.bytes)
                existing[settings.name] = PlannedState.Consumer(settings)
            }
            _ = try plans.admit(
                try APIRequest(half, in: caller.account),
                to: topic,
                among: existing
            )
        }
    }

    private func authorize(
        _ half: QueuePlan.Request,
        by caller: QueueCaller,
        isEdit: Bool
    ) throws(Forbidden) {
        guard caller.may(half.endpoint) else {
            throw Forbidden(publishTo: ByteString(bytes: half.fullSubject))
        }
        // A new consumer reads and writes only its own topic, whose check covers it.
        guard let permissions = caller.permissions, half.endpoint != .consumerCreate || isEdit
        else { return }
        try TopicAccess(permissions, groups, in: caller.account)
            .check(settingsIn: half.fullSubject, half.payload)
    }

    // MARK: Writing

    private struct Target {
        let name: TopicName
        /// The topic that was checked, which a new one of the same name must not replace.
        var group: GroupID?
        let caller: QueueCaller
        let progress: QueueProgress
    }

    private func send(
        _ halves: ArraySlice<QueuePlan.Request>,
        to target: Target,
        _ verdict: @escaping QueueGuard.Verdict
    ) {
        guard let half = halves.first else { return verdict(nil) }
        let group: GroupID? = groups.slotOfName[target.name].map { groups[$0].id }
        guard half.endpoint == .streamCreate || group != nil && group == target.group ?? group
        else { return verdict(.streamNotFound) }
        var request = NodeRequest(
            half.fullSubject,
            half.payload,
            in: target.name.account,
            patience: Self.patience
        )
        request.isDirect = target.caller.sender == nil
        let sender: Requester.Sender =
            target.caller.sender ?? { [unowned self] in perform($0, on: target.name) }
        requester.send(request, in: lane, via: sender) { [unowned self] outcome in
            guard case .failure(let error) = outcome.response else {
                var next: Target = target
                if half.endpoint == .streamCreate { next.group = nil }
                target.progress.hasWritten = true
                return send(halves.dropFirst(), to: next, verdict)
            }
            verdict(error)
        }
    }

    private func perform(_ copy: NATSPublish, on name: TopicName) -> Bool {
        guard let subject = JetStreamSubject(copy.subject) else { return false }
        guard subject.endpoint.isConsumerRequest else {
            var request = APIRequest(subject, copy, in: name.account)
            request.payload = []
            do { try streams.begin(request, Array(copy.payload), isChecked: true) } catch {
                responder.fail(request, error)
            }
            return true
        }
        guard let slot = groups.slotOfName[name] else { return false }
        publisher.submit(request: LeaderRequest(copy), slot)
        return true
    }
}

extension APIRequest {
    fileprivate init(_ half: QueuePlan.Request, in account: AccountName) throws(APIError) {
        guard let request = APIRequest(half.fullSubject, half.payload, in: account) else {
            throw .badRequest
        }
        self = request
    }
}
