import WiberAuth
import WiberBase
import WiberPeerProtocol
import WiberShardContext
import WiberSubject
import WiberTransport

/// The NATS clients of this node, and the subscriptions of clients, other nodes and topics.
struct NATSHub {
    var clients: [ConnectionID: NATSClient] = [:]
    /// The clients to flush at the end of the turn.
    var touched: [NATSClient] = []
    /// NATS clients that are paused because a peer link is full or a subscriber is falling behind.
    var stalled: [NATSClient] = []
    /// Text-protocol clients that are paused because a peer link is full.
    var stalledSessions: [ConnectionID] = []

    private let work: WorkMeter
    let spaces: AccountSpaces
    /// Indexed by `SubscriptionID`; unused entries are `nil`.
    private var subscriptions: ContiguousArray<NATSSubscription?> = []
    private var freeIndices: [Int] = []
    private(set) var topicCount = 0
    /// An estimate of the memory that the subscriptions of other nodes use, in bytes.
    private(set) var peerBytes = 0
    /// The subscriptions with which each topic captures its subjects.
    var subscriptionsOfTopic: [GroupID: [SubscriptionID]] = [:]
    /// The numbers of subscriptions that were added and removed since the start.
    private(set) var inserted: UInt64 = 0
    private(set) var removed: UInt64 = 0
    /// Subscriptions below this index may be stale.
    ///
    /// ``removeStale()`` removes them in batches.
    private var staleBelow = 0

    var watch = InterestWatch()
    /// Follows all subscriptions for the leaf node connections; `nil` if the node can have none.
    private(set) var observer: (any InterestObserver)?
    /// The number of subscriptions that have an origin.
    private(set) var leafCount = 0
    /// The leaf node connections that get the message being routed.
    var markedLeaves: [any ServerCodec] = []

    private let isAlone: Bool
    /// The number of local subscriptions to each plain subject; empty if the node is alone.
    private var localCounts: [Interest: UInt32] = [:]
    /// Changes of local interest that other nodes have not been sent yet.
    var changes: [InterestChange] = []
    /// The interest of each node, by peer index.
    private var remote = TypedArray<PeerIndex, RemoteInterest>()
    /// How often each node's interest has been discarded, by peer index.
    private var epochs = TypedArray<PeerIndex, UInt32>()
    /// The messages to and from each node, by peer index.
    var routes = TypedArray<PeerIndex, Route>()

    /// An estimate of the output that this turn has produced for clients, in bytes.
    var pendingBytes = 0
    /// The part of ``pendingBytes`` that refers to shared payloads.
    var pendingSharedBytes: Int = 0
    /// Whether the last turn could not write the output of all clients.
    var hasPostponedOutput = false

    /// The core messages on their way to and from one other node.
    struct Route {
        /// Received frames that wait for a later turn, oldest first.
        var waiting = RingBuffer<[UInt8]>()
        /// The offset of the first undelivered message in the oldest waiting frame.
        var waitingOffset = 0
        var waitingBytes = 0
        /// The part of ``waitingBytes`` that is in large frames.
        var waitingLargeBytes = 0
        /// Whether this node has asked the other one to pause its publishers.
        var hasAskedForPause = false
        /// Whether the other node has asked this one to pause its publishers.
        var isBehind = false
        /// Encoded messages that are sent at the end of the turn.
        var out: [UInt8] = []
        /// Whether the message being routed matches a plain subscription of the node.
        var isPlain = false
        /// The queue groups for which the message being routed goes to a worker on the node.
        var queues: [[UInt8]] = []
        var overflow = RouteOverflow()

        var isWanted: Bool { isPlain || !queues.isEmpty }
    }

    /// Creates an empty hub.
    ///
    /// If `isAlone`, the node can have no peers and tracks no interest changes.
    init(_ spaces: AccountSpaces, isAlone: Bool, work: WorkMeter) {
        self.work = work
        self.spaces = spaces
        self.isAlone = isAlone
    }

    // MARK: Clients

    /// Marks a client to be flushed at the end of the turn.
    mutating func touch(_ client: NATSClient) {
        guard !client.isTouched else { return }
        client.isTouched = true
        touched.append(client)
    }

    /// Whether the output should be written before more input is taken.
    ///
    /// Copies leave early, while they are in the processor's cache. Shared payloads take no further
    /// memory, so they wait until each write is worth its system call.
    @inline(__always)
    var hasMuchToSend: Bool {
        let much: Int = 256 << 10
        guard pendingBytes >= much else { return false }
        return pendingBytes - pendingSharedBytes >= much
            || pendingBytes >= min(touched.count * much, 2 * work.budget)
    }

    /// Whether a client has a publish that is not answered yet.
    var owesReplies: Bool {
        clients.values.contains { !$0.acknowledgements.isEmpty || $0.isHeld }
    }

    // MARK: Subscriptions

    /// The subscription with this ID, unless it has ended.
    ///
    /// The getter is `mutating`, because each caller would otherwise copy the whole hub.
    subscript(_ id: SubscriptionID) -> NATSSubscription? {
        mutating get { active(id) }
    }

    private func active(_ id: SubscriptionID) -> NATSSubscription? {
        let index = Int(clamping: id.rawValue)
        guard index < subscriptions.count, let found = subscriptions[index], !found.hasEnded
        else { return nil }
        if case .node(let peer) = found.target, found.epoch != epochs[peer] { return nil }
        if hasStale, found.isAbandoned { return nil }
        return found
    }

    /// The number of subscriptions of clients and other nodes, without those of topics.
    var subscriberCount: Int { subscriptions.count - freeIndices.count - topicCount }

    /// One page of the subscriptions of this node's clients, and the total on all pages.
    func clientSubscriptions(
        in account: AccountName?,
        offset: Int,
        limit: Int
    ) -> (page: [NATSSubscription], total: Int) {
        var page: [NATSSubscription] = []
        var total = 0
        for case let subscription? in subscriptions where subscription.isOfClient {
            guard account ?? subscription.interest.account == subscription.interest.account else {
                continue
            }
            if total >= offset, page.count < limit { page.append(subscription) }
            total += 1
        }
        return (page, total)
    }

    /// Adds a subscription.
    ///
    /// - Returns: `nil` if the subject is not valid.
    mutating func add(
        _ target: NATSSubscription.Target,
        _ interest: Interest,
        from origin: LeafOrigin? = nil,
        weight: Int = 1
    ) -> SubscriptionID? {
        let index = freeIndices.last ?? subscriptions.count
        let id = SubscriptionID(rawValue: UInt64(index))
        let space = spaces[interest.account]
        let isValid = space.insert(id, interest, for: target)
        chargeChange(interest, in: space)
        guard isValid else { return nil }
        var epoch: UInt32 = 0
        if case .node(let peer) = target { epoch = epochs[peer] }
        let subscription = NATSSubscription(target: target, interest: interest, epoch: epoch)
        (subscription.origin, subscription.weight) = (origin, weight)
        if origin != nil { leafCount += 1 }
        inserted &+= 1
        watch.record(interest.subject, step: 1, in: space)
        if freeIndices.popLast() == nil {
            subscriptions.append(subscription)
        } else {
            subscriptions[index] = subscription
        }
        switch target {
        case .client(let client, let sid):
            client.subscriptions[sid] = id
            client.subscriptionBytes += interest.memoryBytes(sid: sid)
        case .leaf(let link):
            link.client.subscriptions[interest.key] = id
            link.client.subscriptionBytes += interest.memoryBytes(sid: interest.subject)
        case .node: peerBytes += interest.memoryBytes(sid: interest.subject)
        case .link, .handler: break
        case .topic: topicCount += 1
        }
        record(subscription, change: weight)
        return id
    }

    mutating func remove(_ id: SubscriptionID) {
        guard let subscription = subscriptions[Int(id.rawValue)] else { return }
        let interest = subscription.interest
        let space = spaces[interest.account]
        let wasPresent = space.remove(id, subscription)
        invariant(wasPresent, "subscription \(id.rawValue) is in the table")
        chargeChange(interest, in: space)
        removed &+= 1
        watch.record(interest.subject, step: -1, in: space)
        subscriptions[Int(id.rawValue)] = nil
        freeIndices.append(Int(id.rawValue))
        switch subscription.target {
        case .client(let client, let sid):
            // The sid of a subscription that has ended may be in use again.
            if client.subscriptions[sid] == id { client.subscriptions[sid] = nil }
            client.subscriptionBytes -= interest.memoryBytes(sid: sid)
        case .leaf(let link):
            let key = interest.key
            if link.client.subscriptions[key] == id { link.client.subscriptions[key] = nil }
            link.client.subscriptionBytes -= interest.memoryBytes(sid: interest.subject)
        case .node: peerBytes -= interest.memoryBytes(sid: interest.subject)
        case .link, .handler: break
        case .topic: topicCount -= 1
        }
        if subscription.origin != nil { leafCount -= 1 }
        record(subscription, change: -subscription.weight)
    }

    /// Changes the number of subscribers for which a subscription with an origin stands.
    mutating func setWeight(_ weight: Int, of id: SubscriptionID) {
        guard let subscription = active(id), subscription.weight != weight else { return }
        record(subscription, change: weight - subscription.weight)
        subscription.weight = weight
    }

    /// Ends subscriptions of a client or a handler at once, and removes them over several turns if necessary.
    mutating func end(_ ids: [SubscriptionID]) {
        var left = ids
        if left.count <= work.budget / Self.changeCost {
            // Remove the highest IDs first, so that the table's lists need not shift their elements.
            left.sort()
            let limit = 2 * work.budget
            while work.used < limit, let id = left.popLast() { remove(id) }
        }
        guard !left.isEmpty else { return }
        work.charge(steps: left.count)
        for id in left { subscriptions[Int(id.rawValue)]?.hasEnded = true }
        removeStaleLater()
    }

    /// Ends the subscriptions that a client has abandoned, without visiting them if there are many.
    mutating func endAbandoned(of client: NATSClient) {
        guard client.subscriptions.count <= work.budget / Self.changeCost else {
            return removeStaleLater()
        }
        end(
            client.subscriptions.values.filter {
                subscriptions[Int($0.rawValue)]?.isAbandoned == true
            }
        )
    }

    /// The least work of adding or removing a subscription.
    private static let changeCost = 16 * WorkMeter.step

    private func chargeChange(_ interest: Interest, in space: AccountSpace) {
        let length = interest.subject.count + (interest.queue?.count ?? 0)
        work.charge(bytes: Self.changeCost + 32 * length)
        work.charge(steps: space.table.takeSteps())
    }

    var hasStale: Bool { staleBelow > 0 }

    /// Starts a scan for stale subscriptions, which is spread over several turns.
    mutating func removeStaleLater() {
        staleBelow = subscriptions.count
        watch.recordAll()
    }

    /// Removes the next batch of subscriptions that have ended, or belong to disconnected nodes.
    mutating func removeStale() {
        guard hasStale else { return }
        while staleBelow > 0, !work.isExhausted {
            staleBelow -= 1
            work.charge(steps: 1)
            guard let subscription = subscriptions[staleBelow] else { continue }
            let isStale =
                switch subscription.target {
                case .client, .leaf, .handler: subscription.hasEnded || subscription.isAbandoned
                case .node(let peer): subscription.epoch != epochs[peer]
                case .topic, .link: false
                }
            if isStale { remove(SubscriptionID(rawValue: UInt64(staleBelow))) }
        }
    }

    // MARK: Queue groups

    /// Draws the worker that gets a message, here or on another node.
    ///
    /// A worker behind a full connection is drawn only if no other is available, and a worker on
    /// a silent node only after that. Workers beyond leaf node connections are left out.
    func drawWorker(
        of queue: QueueMatch,
        for subject: UnsafeRawBufferPointer,
        from sender: NATSClient?,
        peers: PeerTable,
        using random: inout RandomSource
    ) -> SubscriptionID? {
        for minimumReach in Peer.Reach.preferred {
            let id = queue.draw(using: &random) { id in
                work.charge(steps: 1)
                guard leafCount == 0 || active(id)?.origin == nil else { return false }
                return peer(of: id).map { peers[$0].reach >= minimumReach }
                    ?? isReceiver(id, of: subject, from: sender)
            }
            if let id { return id }
        }
        return nil
    }

    /// Whether a subscription belongs to a client of this node that may get a message of `sender`.
    ///
    /// Without a `subject`, permissions are ignored.
    func isReceiver(
        _ id: SubscriptionID,
        of subject: UnsafeRawBufferPointer?,
        from sender: NATSClient?
    ) -> Bool {
        work.charge(steps: 1)
        guard case .client(let client, _)? = active(id)?.target else { return false }
        if let permit = client.session.permit, let subject,
            permit.denies(subject, queue: active(id)?.interest.queue)
        {
            return false
        }
        return client.accepts(from: sender)
    }

    /// The peer index of the node that owns a subscription; `nil` if it is local or has ended.
    func peer(of id: SubscriptionID) -> PeerIndex? {
        guard case .node(let peerIndex)? = active(id)?.target else { return nil }
        return peerIndex
    }

    // MARK: Other nodes

    /// Extends the per-peer state to `nodes` entries.
    mutating func grow(to nodes: Int) {
        while remote.count < nodes {
            remote.append(RemoteInterest())
            epochs.append(0)
            routes.append(Route())
        }
    }

    /// Applies a change of another node's interest.
    mutating func change(_ change: InterestChange, ofPeer peer: PeerIndex) {
        let interest = Interest(
            subject: change.subject,
            queue: change.queue,
            account: change.account
        )
        if let origin = change.origin {
            let key = RemoteInterest.LeafKey(interest: interest, origin: origin)
            changeLeaf(key, by: Int(change.weight) * (change.isWanted ? 1 : -1), ofPeer: peer)
        } else if !change.isWanted {
            if let id = remote[peer].remove(interest) { remove(id) }
        } else if remote[peer].accepts(interest), let id = add(.node(peer), interest) {
            remote[peer].add(id, for: interest)
        }
    }

    private mutating func changeLeaf(
        _ key: RemoteInterest.LeafKey,
        by count: Int,
        ofPeer peer: PeerIndex
    ) {
        guard let id = remote[peer].leaves[key] else {
            guard count > 0 else { return }
            let id = add(.node(peer), key.interest, from: key.origin, weight: count)
            remote[peer].leaves[key] = id
            return
        }
        let weight = min((active(id)?.weight ?? 0) + count, Int(Int32.max))
        guard weight <= 0 else { return setWeight(weight, of: id) }
        remote[peer].leaves[key] = nil
        remove(id)
    }

    /// Discards all interest of another node.
    mutating func forget(peer: PeerIndex) {
        routes[peer].isBehind = false
        guard remote[peer].count > 0 else { return }
        epochs[peer] &+= 1
        remote[peer] = RemoteInterest()
        removeStaleLater()
    }

    /// The number of distinct subjects and queue groups that another node has announced.
    func interestCount(ofPeer peer: PeerIndex) -> Int { remote[peer].count }

    /// This node's interest: each plain subject once, and each queue group once per worker.
    var localInterest: [InterestChange] {
        var listed: Set<Interest> = []
        var wanted: [InterestChange] = []
        for case let subscription? in subscriptions where subscription.isAnnounced {
            let interest = subscription.interest
            guard
                interest.queue != nil || subscription.origin != nil
                    || listed.insert(interest).inserted
            else { continue }
            wanted.append(subscription.change(by: subscription.weight))
        }
        return wanted
    }

    /// Whether messages from other nodes wait for the next turn.
    var hasWaiting: Bool { routes.contains { $0.waitingBytes > 0 } }

    mutating func add(observer: any InterestObserver) {
        self.observer = observer
        for case let entry? in subscriptions { tellObserver(of: entry, change: entry.weight) }
    }

    /// Calls `body` with the interest of each subscription, and its number of subscribers.
    func forEachInterest(_ body: (Interest, Int) -> Void) {
        for case let entry? in subscriptions { body(entry.interest, entry.weight) }
    }

    private func tellObserver(of entry: NATSSubscription, change: Int) {
        let isOfNode = if case .node = entry.target { true } else { false }
        observer?.record(entry.interest, from: entry.origin, isOfNode: isOfNode, change: change)
    }

    /// Announces that a subscription has gained subscribers, or lost some if `change` is negative.
    private mutating func record(_ subscription: NATSSubscription, change: Int) {
        if observer != nil { tellObserver(of: subscription, change: change) }
        guard !isAlone, subscription.isAnnounced else { return }
        let (interest, isWanted) = (subscription.interest, change > 0)
        // Other nodes learn of every worker, but only of the first and last plain subscription.
        if interest.queue == nil, subscription.origin == nil {
            let before = localCounts[interest] ?? 0
            let after = isWanted ? before + 1 : before - 1
            localCounts[interest] = after == 0 ? nil : after
            guard before == 0 || after == 0 else { return }
        }
        changes.append(subscription.change(by: change))
    }
}
