package import WiberBase
import WiberBroker
import WiberCluster
import WiberDelivery
package import WiberJetStream
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTransport

/// Sends the requests of this node's components, repeats them as their endpoints allow, and ends
/// each exactly once (docs/design/protocols.md#a-nodes-own-requests).
package final class Requester {
    /// Sends one copy with the caller's permissions, and returns `false` to give the request up.
    package typealias Sender = (NATSPublish) -> Bool
    /// Takes the outcome, in a step of the request's lane.
    package typealias Completion = (NodeRequest.Outcome) -> Void

    /// The requests that follow the leader of one topic.
    private final class Watch {
        /// The leader that all of them know.
        var leader: RequestTicket.Leader?
        private(set) var tickets: [RequestTicket] = []

        var sorted: [RequestTicket] { tickets.sorted { $0.token < $1.token } }

        func insert(_ ticket: RequestTicket) {
            guard ticket.position == nil else { return }
            ticket.position = tickets.count
            tickets.append(ticket)
        }

        func remove(_ ticket: RequestTicket) {
            guard let position = ticket.position.take(), let last = tickets.popLast(),
                last !== ticket
            else { return }
            last.position = position
            tickets[position] = last
        }
    }

    private static let silenceMax: Instant.Span = .seconds(1)
    /// The pause after a refusal or a lost link, in which an election can end.
    private static let pause: Instant.Span = .milliseconds(200)

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicFinder
    private let peers: PeerTable
    private let links: PeerTransport
    private let reports: TopicReports
    private let publisher: Publisher
    private let addresses: ReplyAddresses
    private var tickets: [UInt64: RequestTicket] = [:]
    private var watches: [GroupSlot: Watch] = [:]

    init(
        _ shard: ShardContext,
        _ transport: Transport,
        _ groups: GroupTable,
        _ topics: TopicFinder,
        _ reports: TopicReports,
        _ publisher: Publisher,
        _ output: ClientOutput
    ) {
        self.shard = shard
        self.groups = groups
        self.topics = topics
        self.reports = reports
        self.publisher = publisher
        peers = transport.peers
        links = transport.links
        addresses = ReplyAddresses(shard, output)
    }

    // MARK: Callers

    /// Starts a request, and calls `completion` once, unless the request is canceled.
    @discardableResult
    package func send(
        _ request: NodeRequest,
        in lane: RequestLane,
        via sender: @escaping Sender,
        then completion: @escaping Completion
    ) -> RequestTicket {
        let ticket = RequestTicket(request, in: lane)
        ticket.caller = (sender, completion)
        if lane.admit(in: request.account) {
            start(ticket)
        } else if let time = lane.queueTime {
            lane.enqueue(ticket)
            ticket.deadline = shard.now + time
            setTimer(of: ticket)
        } else {
            finish(ticket, .refused(.tooManyRequests))
        }
        return ticket
    }

    /// Asks a topic's leader in the node's own name, which needs no permission.
    package func ask(
        _ endpoint: Endpoint,
        _ payload: [UInt8] = [],
        about topic: TopicName,
        in lane: RequestLane,
        patience: Instant.Span,
        then completion: @escaping Completion
    ) {
        let subject: [UInt8] = endpoint.subject(ofQueue: topic.name.utf8)
        var request = NodeRequest(subject, payload, in: topic.account, patience: patience)
        request.isDirect = true
        guard let slot = groups.slotOfName[topic] else {
            return lane.steps.add(for: topic.account) { completion(.refused(.streamNotFound)) }
        }
        let sender: Sender = { [publisher] message in
            publisher.submit(request: LeaderRequest(message), slot)
            return true
        }
        send(request, in: lane, via: sender, then: completion)
    }

    /// Ends a request without its completion, and calls no other component.
    package func cancel(_ ticket: RequestTicket) {
        if ticket.phase != .ended { end(ticket) }
    }

    // MARK: Sending

    private func start(_ ticket: RequestTicket) {
        ticket.phase = .sent
        ticket.deadline = ticket.request.patience.map { shard.now + $0 } ?? .distantFuture
        ticket.token = shard.token()
        transmit(ticket)
    }

    private func transmit(_ ticket: RequestTicket) {
        tickets[ticket.token] = ticket
        // The earlier refusal of a change says nothing about this copy.
        if ticket.request.endpoint?.kind != .read { ticket.refusal = nil }
        ticket.repeatAt =
            ticket.request.repetition == .afterSilence
            ? max(ticket.request.heldUntil, shard.now) + Self.silenceMax : .distantFuture
        if ticket.request.repetition != .never { watch(ticket) }
        setTimer(of: ticket)
        shard.work.charge(steps: 32)
        let reply: [UInt8] = addresses.subject(of: ticket, for: self)
        let copy = StoredRequest(
            subject: ticket.request.subject,
            reply: reply,
            payload: ticket.request.payload
        )
        guard let sender = ticket.caller?.send, !copy.withMessage(sender), ticket.phase != .ended
        else { return }
        finish(ticket, .silence(wasSent: ticket.mayBeRepeated))
    }

    private func repeatSoon(_ ticket: RequestTicket, after pause: Instant.Span) {
        ticket.mayBeRepeated = true
        ticket.repeatAt = min(ticket.repeatAt, shard.now + pause)
        setTimer(of: ticket)
    }

    private func setTimer(of ticket: RequestTicket) {
        let steps: StepQueue = ticket.lane.steps
        if let timer = ticket.timer.take() { steps.cancel(timer) }
        let time: Instant = min(ticket.deadline, ticket.repeatAt)
        guard time < .distantFuture else { return }
        ticket.timer = steps.add(
            after: time.since(min(time, shard.now)),
            for: ticket.request.account
        ) { [unowned self] in advance(ticket) }
    }

    private func advance(_ ticket: RequestTicket) {
        guard ticket.phase != .ended else { return }
        if ticket.deadline <= shard.now {
            let silence: NodeRequest.Outcome = .silence(wasSent: ticket.phase == .sent)
            return finish(ticket, ticket.refusal.map { .reply($0) } ?? silence)
        }
        guard ticket.repeatAt <= shard.now else { return }
        ticket.mayBeRepeated = true
        if ticket.request.awaitsNewestCopy {
            forget(ticket)
            ticket.token = shard.token()
        }
        transmit(ticket)
    }

    // MARK: Leaders

    private func watch(_ ticket: RequestTicket) {
        guard let slot = ticket.slot ?? findTopic(of: ticket) else { return }
        ticket.slot = slot
        ticket.leader = leader(of: slot)
        let watch: Watch = watches[slot] ?? Watch()
        if watch.tickets.isEmpty {
            watch.leader = ticket.leader
            watches[slot] = watch
        } else if watch.leader != ticket.leader {
            watch.leader = nil
        }
        watch.insert(ticket)
    }

    private func findTopic(of ticket: RequestTicket) -> GroupSlot? {
        guard let place = ticket.request.topic else { return nil }
        let account: AccountName = ticket.request.account
        return ticket.request.subject[place].withUnsafeBytes { topics.slot(named: $0, in: account) }
    }

    private func leader(of slot: GroupSlot) -> RequestTicket.Leader? {
        guard let node = groups[slot].leader else { return nil }
        return RequestTicket.Leader(
            node: node,
            term: groups[slot].term ?? reports.received(slot)?.term
        )
    }

    /// Repeats the requests that a former leader of the topic has.
    package func checkLeader(of slot: GroupSlot) {
        guard !watches.isEmpty, let watch = watches[slot], let leader = leader(of: slot),
            leader != watch.leader
        else { return }
        watch.leader = leader
        shard.work.charge(steps: 4 * watch.tickets.count)
        for ticket in watch.sorted where ticket.leader != leader {
            // A node without a replica tries one replica after another, and that is no election.
            if let term = ticket.leader?.term, term != leader.term {
                repeatSoon(ticket, after: .milliseconds(0))
            }
            ticket.leader = leader
        }
    }

    /// Repeats the requests that a node has, because a request or a reply may be lost.
    func linkEnded(_ node: NodeID) {
        for (_, watch) in watches.sorted(by: { $0.key < $1.key }) {
            for ticket in watch.sorted where ticket.leader?.node == node {
                repeatSoon(ticket, after: Self.pause)
            }
        }
    }

    /// Ends the requests that are bound to a topic which has lost its name.
    func topicDeleted(_ slot: GroupSlot) {
        for ticket in watches[slot]?.sorted ?? [] { finish(ticket, .refused(.streamNotFound)) }
    }

    // MARK: Replies

    /// Returns whether a response to `reply` would count as that to a node's own request.
    package static func isDirectReply(_ reply: UnsafeRawBufferPointer) -> Bool {
        ReplyAddresses.direct(reply) != nil
    }

    /// Passes a response to the node that has asked, if `reply` is a direct one.
    func takeResponse(_ json: [UInt8], to reply: [UInt8]) -> Bool {
        guard let (node, token) = ReplyAddresses.direct(reply) else { return false }
        let response = GatewayResponse(token: token, json: json)
        if node == shard.selfID {
            receive(response)
        } else if let peerIndex = peers.index(of: node) {
            links.send(.gatewayResponse(response), to: peerIndex)
        }
        return true
    }

    package func receive(_ response: GatewayResponse) {
        guard let ticket = tickets[response.token], ticket.request.isDirect else { return }
        receive(JetStreamReply(response: response.json), for: ticket)
    }

    /// Returns the request that waits for replies with this token.
    func ticket(_ token: UInt64) -> RequestTicket? { tickets[token] }

    /// Takes a reply in the middle of routing.
    func receive(_ reply: JetStreamReply, for ticket: RequestTicket) {
        shard.work.charge(bytes: reply.byteCount)
        if ticket.request.takePart?(reply) == true { return }
        let isHopeless: Bool = shard.isStopping || ticket.slot.map { groups[$0].isLost } == true
        let isTemporary: Bool =
            ticket.request.isTemporary?(reply)
            ?? (!isHopeless && ticket.request.isWorthRepeating(after: reply))
        guard isTemporary else { return finish(ticket, .reply(reply)) }
        ticket.refusal = reply
        repeatSoon(ticket, after: Self.pause)
    }

    // MARK: Ending

    private func finish(_ ticket: RequestTicket, _ outcome: NodeRequest.Outcome) {
        let complete: Completion? = ticket.caller?.complete
        end(ticket)
        ticket.lane.steps.add(for: ticket.request.account) { complete?(outcome) }
        if Mutant.purgeRepeatedAfterResponse.isOn, case let request = ticket.request,
            request.awaitsNewestCopy, let place = request.topic, case .reply = outcome,
            !request.isDirect
        {
            let topic = TopicName(bytes: request.subject[place], in: request.account)
            ticket.lane.steps.add(after: Self.silenceMax, for: request.account) { [unowned self] in
                ask(
                    .queuePurge,
                    request.payload,
                    about: topic,
                    in: ticket.lane,
                    patience: Self.pause
                ) {
                    _ in
                }
            }
        }
    }

    private func end(_ ticket: RequestTicket) {
        invariant(ticket.phase != .ended, "a request ends once")
        let lane: RequestLane = ticket.lane
        if ticket.phase == .sent {
            forget(ticket)
            lane.release(in: ticket.request.account)
        }
        ticket.phase = .ended
        ticket.caller = nil
        ticket.request.isTemporary = nil
        ticket.request.takePart = nil
        if let timer = ticket.timer.take() { lane.steps.cancel(timer) }
        guard lane.hasWaiting else { return }
        lane.steps.add(for: ticket.request.account) { [unowned self] in
            while let next = lane.admitWaiting() { start(next) }
        }
    }

    private func forget(_ ticket: RequestTicket) {
        tickets[ticket.token] = nil
        guard let slot = ticket.slot, let watch = watches[slot] else { return }
        watch.remove(ticket)
        if watch.tickets.isEmpty { watches[slot] = nil }
    }
}
