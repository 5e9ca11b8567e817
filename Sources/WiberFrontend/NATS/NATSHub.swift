import WiberBase
import WiberShard
import WiberSubject
import WiberTransport
import WiberWire

/// What a client wants, or what the clients of another node want.
///
/// A class: a delivery must not copy it.
final class NATSSubscription {
    /// Where its messages go.
    enum Target {
        /// A client of this node, which calls it so.
        case client(NATSClient, sid: [UInt8])
        /// Another node, by its place among the peers.
        case node(Int)
        /// A topic that captures the subject.
        case topic(GroupID)
    }

    let target: Target
    /// Whether it is one of this node's clients'.
    var isOfClient: Bool {
        if case .client = target { true } else { false }
    }
    let interest: Interest
    /// Of another node: how many lanes from it had ended before.
    let epoch: UInt32
    /// It ends after so many messages; 0: it does not.
    var max: UInt64 = 0
    var delivered: UInt64 = 0

    init(target: Target, interest: Interest, epoch: UInt32) {
        self.target = target
        self.interest = interest
        self.epoch = epoch
    }
}

/// A subject that is wanted, by a queue group or plainly.
struct Interest: Hashable, Comparable {
    let subject: [UInt8]
    let queue: [UInt8]?

    /// An estimate of the memory that a client's subscription uses, in bytes.
    ///
    /// A subject with a wildcard also takes a node of the trie for each of its tokens.
    func memoryBytes(sid: [UInt8]) -> Int {
        let hasWildcard = subject.contains { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: ">") }
        let tokens = hasWildcard ? subject.count { $0 == UInt8(ascii: ".") } : 0
        return 352 + 2 * subject.count + (queue.map { 128 + 2 * $0.count } ?? 0) + sid.count
            + 128 * tokens
    }

    static func < (one: Interest, other: Interest) -> Bool {
        if one.subject != other.subject {
            return one.subject.lexicographicallyPrecedes(other.subject)
        }
        return (one.queue ?? []).lexicographicallyPrecedes(other.queue ?? [])
    }
}

/// All clients that speak NATS, and who wants what, here and on other nodes.
struct NATSHub {
    var clients: [ConnectionID: NATSClient] = [:]
    var table: SubjectTable
    /// By ``SubscriptionID``; a place that is free is `nil`.
    private var subscriptions: ContiguousArray<NATSSubscription?> = []
    private var free: [Int] = []
    private var topicCount = 0
    /// What each topic captures.
    var subscriptionsOfTopic: [GroupID: [SubscriptionID]] = [:]
    /// Subscriptions that ever began, and that ended.
    private(set) var inserted: UInt64 = 0
    private(set) var removed: UInt64 = 0
    /// How many subscriptions of this node's clients there are to each plain interest; kept only
    /// where there are other nodes to tell.
    private(set) var own: [Interest: UInt32] = [:]
    private let isAlone: Bool
    /// What the others have not been told.
    var changes: [InterestChange] = []
    /// By peer: what it wants.
    private var remote: [RemoteInterest] = []
    /// By peer: how many of its lanes have ended.
    private var epochs: [UInt32] = []
    /// Subscriptions before this place may be gone already, and leave the table in parts.
    private var staleBelow = 0
    var hasStale: Bool { staleBelow > 0 }
    /// By peer: messages that go out at the end of the turn, and who gets the present one.
    var routes: [Route] = []
    /// What the turn has produced for clients, in bytes; not much less than it is.
    var pendingBytes = 0
    /// From so many on, the turn takes in nothing more: what is for thousands of clients would fill the
    /// memory until it ends.
    static let turnBytesMax = 8 << 20
    /// The same for clients, who have their share however much other nodes bring.
    var turnBytes = NATSHub.turnBytesMax
    /// Whether messages of other nodes wait for the next turn.
    var hasWaiting: Bool { routes.contains { $0.waitingBytes > 0 } }
    /// The payload of the message that is being given out, if it is large and several get it.
    var sharedPayload: SharedPayload?
    /// Clients with something to send.
    var touched: [NATSClient] = []
    /// Clients that are not read from, because a lane is full, or somebody falls behind.
    var stalled: [NATSClient] = []
    /// The same, of clients that speak lines.
    var stalledSessions: [ConnectionID] = []

    /// Messages for another node, and from it.
    struct Route {
        /// Frames of messages that wait for the next turn, and how much of the first is done.
        var waiting = RingBuffer<[UInt8]>()
        var waitingFrom = 0
        var waitingBytes = 0
        var out: [UInt8] = []
        var isPlain = false
        var queues: [[UInt8]] = []
        var overflow = RouteOverflow()

        var isWanted: Bool { isPlain || !queues.isEmpty }
    }

    /// `isAlone` says that there can be no other nodes.
    init(seed: UInt64, isAlone: Bool) {
        table = SubjectTable(seed: seed)
        self.isAlone = isAlone
    }

    /// Makes room for more nodes.
    mutating func grow(to nodes: Int) {
        while remote.count < nodes {
            remote.append(RemoteInterest())
            epochs.append(0)
            routes.append(Route())
        }
    }

    /// How many subscriptions there are, of clients and of other nodes.
    var listenerCount: Int { subscriptions.count - free.count - topicCount }

    /// Whether a client has a publish whose outcome is still open.
    var owesReplies: Bool {
        clients.values.contains { !$0.acknowledgements.isEmpty || $0.isHeld }
    }

    subscript(_ id: SubscriptionID) -> NATSSubscription? {
        let place = Int(clamping: id.rawValue)
        guard place < subscriptions.count, let found = subscriptions[place] else { return nil }
        if case .node(let peer) = found.target, found.epoch != epochs[peer] { return nil }
        return found
    }

    /// A page of what the clients of this node want, and how many subscriptions they have in all.
    func clientSubscriptions(offset: Int, limit: Int) -> (page: [NATSSubscription], total: Int) {
        var page: [NATSSubscription] = []
        var total = 0
        for case let subscription? in subscriptions where subscription.isOfClient {
            if total >= offset, page.count < limit { page.append(subscription) }
            total += 1
        }
        return (page, total)
    }

    /// Whether a subscription belongs to a client of this node that may get a message of `sender`.
    func isReceiver(_ id: SubscriptionID, of sender: NATSClient?) -> Bool {
        guard case .client(let client, _)? = self[id]?.target else { return false }
        return client.accepts(from: sender)
    }

    /// The other node that a subscription stands for.
    func peer(of id: SubscriptionID) -> Int? {
        guard case .node(let place)? = self[id]?.target else { return nil }
        return place
    }

    /// Draws the worker that gets a message, here or on another node.
    ///
    /// A worker behind a full connection is drawn only if no other is available, and a worker on
    /// a silent node only after that.
    func drawWorker(
        of queue: QueueMatch,
        for sender: NATSClient?,
        peers: PeerTable,
        using random: inout RandomSource
    ) -> SubscriptionID? {
        for least in Peer.Reach.preferred {
            let id = queue.draw(using: &random) { id in
                peer(of: id).map { peers[$0].reach >= least } ?? isReceiver(id, of: sender)
            }
            if let id { return id }
        }
        return nil
    }

    /// Counts a delivery; a subscription ends with the last one that it may have.
    mutating func delivered(_ subscription: NATSSubscription, _ id: SubscriptionID) {
        subscription.delivered &+= 1
        if subscription.max > 0, subscription.delivered >= subscription.max { remove(id) }
    }

    /// - Returns: `nil` if the subject is not valid.
    mutating func add(_ target: NATSSubscription.Target, _ interest: Interest) -> SubscriptionID? {
        let place = free.last ?? subscriptions.count
        let id = SubscriptionID(rawValue: UInt64(place))
        let isValid = interest.subject.withUnsafeBytes {
            table.insert(id, $0, queue: interest.queue)
        }
        guard isValid else { return nil }
        var epoch: UInt32 = 0
        if case .node(let peer) = target { epoch = epochs[peer] }
        let subscription = NATSSubscription(target: target, interest: interest, epoch: epoch)
        inserted &+= 1
        if free.popLast() == nil {
            subscriptions.append(subscription)
        } else {
            subscriptions[place] = subscription
        }
        switch target {
        case .client(let client, let sid):
            client.subscriptions[sid] = id
            client.subscriptionBytes += interest.memoryBytes(sid: sid)
            count(interest, isWanted: true)
        case .node: break
        case .topic: topicCount += 1
        }
        return id
    }

    mutating func remove(_ id: SubscriptionID) {
        guard let subscription = subscriptions[Int(id.rawValue)] else { return }
        let interest = subscription.interest
        let isThere = interest.subject.withUnsafeBytes {
            table.remove(id, $0, queue: interest.queue)
        }
        invariant(isThere, "subscription \(id.rawValue) is in the table")
        removed &+= 1
        subscriptions[Int(id.rawValue)] = nil
        free.append(Int(id.rawValue))
        switch subscription.target {
        case .client(let client, let sid):
            client.subscriptions[sid] = nil
            client.subscriptionBytes -= interest.memoryBytes(sid: sid)
            count(interest, isWanted: false)
        case .node: break
        case .topic: topicCount -= 1
        }
    }

    private mutating func count(_ interest: Interest, isWanted: Bool) {
        guard !isAlone else { return }
        // Other nodes hear of every worker, but only of the first and last plain subscription.
        if interest.queue == nil {
            let before = own[interest] ?? 0
            let after = isWanted ? before + 1 : before - 1
            own[interest] = after == 0 ? nil : after
            guard before == 0 || after == 0 else { return }
        }
        changes.append(
            InterestChange(isWanted: isWanted, subject: interest.subject, queue: interest.queue)
        )
    }

    mutating func touch(_ client: NATSClient) {
        guard !client.isTouched else { return }
        client.isTouched = true
        touched.append(client)
    }

    // MARK: Other nodes

    /// Takes in what another node's clients want.
    mutating func change(_ change: InterestChange, ofPeer place: Int) {
        let interest = Interest(subject: change.subject, queue: change.queue)
        if !change.isWanted {
            if let id = remote[place].remove(interest) { remove(id) }
        } else if remote[place].accepts(interest), let id = add(.node(place), interest) {
            remote[place].add(id, for: interest)
        }
    }

    /// Another node wants nothing more.
    mutating func forget(peer place: Int) {
        guard remote[place].count > 0 else { return }
        epochs[place] &+= 1
        remote[place] = RemoteInterest()
        removeStaleLater()
    }

    /// Somebody with many subscriptions is gone: each turn removes some of them.
    mutating func removeStaleLater() { staleBelow = subscriptions.count }

    mutating func removeStale() {
        guard hasStale else { return }
        for _ in 0..<Self.staleMax where staleBelow > 0 {
            staleBelow -= 1
            guard let subscription = subscriptions[staleBelow] else { continue }
            let isStale =
                switch subscription.target {
                case .client(let client, _): client.isClosing
                case .node(let peer): subscription.epoch != epochs[peer]
                case .topic: false
                }
            if isStale { remove(SubscriptionID(rawValue: UInt64(staleBelow))) }
        }
    }

    /// How many subscriptions leave at once.
    static let staleMax = 4_096

    /// This node's interest: each plain subject once, and each queue group once per worker.
    var wanted: [InterestChange] {
        var told: Set<Interest> = []
        var wanted: [InterestChange] = []
        for case let subscription? in subscriptions where subscription.isOfClient {
            let interest = subscription.interest
            guard interest.queue != nil || told.insert(interest).inserted else { continue }
            wanted.append(
                InterestChange(isWanted: true, subject: interest.subject, queue: interest.queue)
            )
        }
        return wanted
    }

    /// How many interests another node has told of.
    func interestCount(ofPeer place: Int) -> Int { remote[place].count }
}
