import WiberAuth
import WiberBase
import WiberFrontend
import WiberJetStream
import WiberMQTT
import WiberShardContext
import WiberTopic

/// Performs SUBSCRIBE and UNSUBSCRIBE for one connection, one packet at a time.
///
/// Every subscription is a core subscription, which brings the messages with QoS 0 and those of
/// NATS clients. The record names a consumer before it is created and until it is deleted, so that
/// a node's failure leaves none behind.
final class SubscriptionSet {
    private static let sharesMax = 256
    /// The size of all subscriptions of a persistent session, which each write repeats, in bytes.
    private static let recordBytesMax = 768 << 10
    /// The number of subscriptions that one step frees after the connection has ended.
    private static let discardedPerStep = 64

    /// The sizes that the limits apply to.
    private struct Usage {
        var filters = (count: 0, bytes: 0)
        var shares = 0
        var recordBytes = 0
        var noLocalCount = 0

        mutating func add(_ request: SubscriptionRequest, _ filter: TopicFilter, times sign: Int) {
            recordBytes += sign * (request.filter.count + 33)
            if request.isNoLocal { noLocalCount += sign }
            if filter.share != nil { shares += sign }
            guard filter.share == nil, request.qos > .atMostOnce else { return }
            filters.count += sign * filter.subjects.count
            filters.bytes +=
                sign * filter.subjects.reduce(0) { $0 + MQTTTopic.messages.prefix.count + $1.count }
        }
    }

    private let peer: ConnectedClient
    private let window: SendWindow
    private let isBridge: Bool
    private var usage = Usage()
    /// The subscriptions by the IDs of their core subscriptions.
    private var bySID: [[UInt8]: Subscription] = [:] { didSet { lastOffer = ([], []) } }
    /// The ID for which the router has last offered a message, and its subscription in a list.
    private var lastOffer: (sid: [UInt8], alone: [Subscription]) = ([], [])
    private var isConsumerCurrent = false
    /// The number of the last core message that was offered to several subscriptions.
    private var lastMessage: UInt64?
    private(set) var isBusy = false

    init(_ peer: ConnectedClient, _ window: SendWindow, isBridge: Bool) {
        self.isBridge = isBridge
        self.peer = peer
        self.window = window
    }

    private var lease: SessionLease { peer.lease }

    var hasNoLocal: Bool { usage.noLocalCount > 0 }
    var memoryBytes: Int { 4 * usage.recordBytes + 256 * bySID.count }

    /// Returns the subscriptions that one copy of a core message serves; empty if it is not sent.
    ///
    /// The router offers a message once for each subscription that matches, here for `sid`. The first
    /// offer serves all that are not shared, unless the message has a stored copy that does so.
    func receivers(
        of message: LiveMessage,
        on subject: UnsafeRawBufferPointer,
        offeredTo sid: [UInt8]
    ) -> [Subscription] {
        if lastOffer.sid != sid { lastOffer = (sid, bySID[sid].map { [$0] } ?? []) }
        let alone: [Subscription] = lastOffer.alone
        guard let offered = alone.first else { return [] }
        var matching: [Subscription]
        if offered.share != nil || window.subscriptions.count == 1 {
            matching = offered.filter.hides(subject) ? [] : alone
        } else {
            guard lastMessage != message.number else { return [] }
            lastMessage = message.number
            let (found, steps) = window.subscriptions.matching(subject)
            peer.space.context.shard.work.charge(steps: steps)
            matching = found
        }
        if hasNoLocal { matching.removeAll { peer.skips(from: message.marks.origin, for: $0) } }
        guard let tag = message.marks.storedTag, matching.contains(where: \.usesConsumer),
            tag == peer.space.storedTag(for: subject)
        else { return matching }
        return matching.contains(where: \.isCollected) ? [] : matching.filter { !$0.usesConsumer }
    }

    /// Continues the subscriptions of a session that is resumed.
    func resume() {
        for subscription in lease.record.subscriptions.all {
            usage.add(subscription.request, subscription.filter, times: 1)
            subscription.isCollected = subscription.usesOwnConsumer
            if subscription.share == nil { window.subscriptions.insert(subscription) }
            if isPermitted(subscription.filter) { attach(subscription) }
            if subscription.owesRetained { window.retained.add(subscription, isResumed: true) }
        }
        guard lease.record.hasConsumer || !lease.record.subscriptions.isEmpty else { return }
        isBusy = true
        updateConsumers { [self] error in finish(error) {} }
    }

    // MARK: SUBSCRIBE

    func subscribe(_ packetID: UInt16, _ requests: [SubscriptionRequest]) throws(MQTTError) {
        var filters: [TopicFilter?] = []
        for request in requests { filters.append(try parse(request.filter)) }
        guard !zip(requests, filters).contains(where: { $0.isNoLocal && $1?.share != nil }) else {
            throw MQTTError(
                .protocolError,
                "A shared subscription must not have the option No Local."
            )
        }
        isBusy = true
        peer.space.pendingFilters.add(filters.flatMap { $0?.subjects ?? [] }, of: self)
        let isAdding = requests.contains {
            $0.qos > .atMostOnce && lease.record.subscriptions[$0.filter]?.usesConsumer != true
        }
        guard isAdding, lease.record.hasConsumer else {
            return subscribe(packetID, zip(requests, filters), since: 0)
        }
        // A consumer that is behind would also bring older messages that match a new filter.
        lease.writer.fence(.messages, until: peer.space.store.deadline) { [self, filters] result in
            switch result {
            case .success(let sequence):
                subscribe(packetID, zip(requests, filters), since: sequence)
            case .failure(let error): finish(error) {}
            }
        }
    }

    /// Returns `nil` for a filter that is valid, but too long.
    private func parse(_ text: [UInt8]) throws(MQTTError) -> TopicFilter? {
        peer.space.context.shard.work.charge(bytes: 2_048 + 16 * text.count)
        do { return try TopicFilter(text) } catch {
            guard error.reason == .invalidTopicFilter else { throw error }
            return nil
        }
    }

    private func subscribe(
        _ packetID: UInt16,
        _ requests: Zip2Sequence<[SubscriptionRequest], [TopicFilter?]>,
        since: UInt64
    ) {
        var owed: [Subscription] = []
        var mustSave = lease.record.isPersistent
        let hadConsumer = lease.record.hasConsumer
        let codes = requests.map { request, filter -> ReasonCode in
            guard let filter else { return .invalidTopicFilter }
            let isNew = lease.record.subscriptions[request.filter] == nil
            let code = add(request, filter, since: since)
            guard !code.isFailure, let subscription = lease.record.subscriptions[request.filter]
            else { return code }
            if subscription.usesOwnConsumer && !lease.record.hasConsumer
                || subscription.share != nil
            {
                mustSave = true
            }
            if subscription.usesOwnConsumer { lease.record.hasConsumer = true }
            if filter.share == nil,
                request.retainHandling == .always || request.retainHandling == .ifNew && isNew
            {
                subscription.owesRetained = true
                owed.append(subscription)
            }
            return code
        }
        save(if: mustSave) { [self] in
            updateConsumers { [self] error in
                guard let error, error.reason == .quotaExceeded else {
                    return finish(error) { answer(packetID, codes, owed) }
                }
                if !isConsumerCurrent { lease.record.hasConsumer = hadConsumer }
                refuseConsumers(packetID, requests.map(\.0.filter), codes, owed, because: error)
            }
        }
    }

    private func answer(_ packetID: UInt16, _ codes: [ReasonCode], _ owed: [Subscription]) {
        peer.client.write { peer.writer.subscribed(packetID, codes, into: &$0) }
        for subscription in owed { window.retained.add(subscription, isResumed: false) }
    }

    /// Takes back the subscriptions of a packet that need a consumer, which a limit has refused.
    private func refuseConsumers(
        _ packetID: UInt16,
        _ filters: [[UInt8]],
        _ codes: [ReasonCode],
        _ owed: [Subscription],
        because error: MQTTError
    ) {
        peer.space.context.warn(
            "MQTT subscription refused",
            [("client", peer.client.label), ("reason", error.text)]
        )
        let areRefused = zip(filters, codes).map {
            !$1.isFailure && lease.record.subscriptions[$0]?.usesConsumer == true
        }
        remove(zip(filters, areRefused).filter(\.1).map(\.0)) { [self] _ in
            answer(
                packetID,
                zip(codes, areRefused).map { $1 ? .quotaExceeded : $0 },
                owed.filter { !$0.usesConsumer }
            )
        }
    }

    private func add(
        _ wanted: SubscriptionRequest,
        _ filter: TopicFilter,
        since: UInt64
    ) -> ReasonCode {
        guard isPermitted(filter) else { return .notAuthorized }
        var request = wanted
        if isBridge { (request.isNoLocal, request.keepsRetainFlag) = (filter.share == nil, true) }
        // QoS 2 would tie a message to one member, however long that stays away.
        if filter.share != nil || peer.space.context.settings.downgradesQoS2Subscribe {
            request.qos = min(request.qos, .atLeastOnce)
        }
        let old = lease.record.subscriptions[request.filter]
        var new = usage
        if let old { new.add(old.request, filter, times: -1) }
        new.add(request, filter, times: 1)
        let fitsRecord =
            new.recordBytes <= Self.recordBytesMax
            && (old != nil || lease.record.subscriptions.count < SessionRecord.subscriptionsMax)
        guard new.filters.count <= ConsumerFilters.countMax,
            new.filters.bytes <= ConsumerFilters.lengthMax, new.shares <= Self.sharesMax,
            fitsRecord || !lease.record.isPersistent,
            old != nil || peer.client.admit(subscriptionCount: bySID.count + filter.subjects.count)
        else {
            peer.space.context.warn(
                "MQTT subscription refused: the session has too many",
                [("client", peer.client.label)]
            )
            return .quotaExceeded
        }
        usage = new
        let subscription = old ?? Subscription(request, filter)
        let didUseConsumer = old?.usesOwnConsumer == true
        subscription.request = request
        if old == nil, filter.share != nil { subscription.share = shareKey(request.filter) }
        if old == nil, filter.share == nil { window.subscriptions.insert(subscription) }
        if subscription.usesOwnConsumer != didUseConsumer {
            (subscription.since, subscription.isCollected, isConsumerCurrent) = (
                since, false, false
            )
        }
        lease.record.subscriptions[request.filter] = subscription
        attach(subscription)
        return request.qos == .atMostOnce
            ? .success : request.qos == .atLeastOnce ? .grantedQoS1 : .grantedQoS2
    }

    private func isPermitted(_ filter: TopicFilter) -> Bool {
        // `a/#` also matches `a`, which a rule for `a.>` does not name. The wider pattern decides.
        filter.subjects.last.map {
            !MQTTTopic.isOwn($0) && peer.client.admitSubscription(to: $0, queue: filter.share)
        } == true
    }

    /// Users with different `deny` rules form separate groups, or one would drop the other's messages.
    private func shareKey(_ filter: [UInt8]) -> UniqueID {
        var text: [UInt8] = []
        for part in [filter] + (peer.client.permissions?.subscribe.deny.map(\.subject) ?? []) {
            text.appendBlob(part)
        }
        let digest = text.withUnsafeBytes(peer.space.context.shard.digester)
        return UniqueID(high: digest.high, low: digest.low)
    }

    /// The filter's text, which for the parent of `a/#` follows a `#` that no filter can start with.
    private func sids(of subscription: Subscription) -> [[UInt8]] {
        let text = subscription.request.filter
        return subscription.filter.subjects.count == 1 ? [text] : ["#".utf8 + text, text]
    }

    private func attach(_ subscription: Subscription) {
        for (sid, subject) in zip(sids(of: subscription), subscription.filter.subjects) {
            bySID[sid] = subscription
            peer.client.subscribe(sid: sid, to: subject, queue: subscription.filter.share)
        }
    }

    // MARK: UNSUBSCRIBE

    func unsubscribe(_ packetID: UInt16, _ filters: [[UInt8]]) throws(MQTTError) {
        for filter in filters { _ = try parse(filter) }
        isBusy = true
        remove(filters) { [peer] codes in
            peer.client.write { peer.writer.unsubscribed(packetID, codes, into: &$0) }
        }
    }

    /// Removes subscriptions, and ends the operation with an answer that gets a code for each filter.
    private func remove(_ filters: [[UInt8]], answer: @escaping ([ReasonCode]) -> Void) {
        var shares: [Subscription] = []
        let codes = filters.map { text -> ReasonCode in
            guard let subscription = lease.record.subscriptions[text],
                !shares.contains(where: { $0 === subscription })
            else { return .noSubscription }
            usage.add(subscription.request, subscription.filter, times: -1)
            for sid in sids(of: subscription) {
                bySID[sid] = nil
                peer.client.unsubscribe(sid: sid)
            }
            window.retained.cancel(subscription)
            if subscription.usesOwnConsumer { isConsumerCurrent = false }
            if subscription.share == nil {
                window.subscriptions.remove(subscription)
                lease.record.subscriptions[text] = nil
            } else {
                shares.append(subscription)
            }
            return .success
        }
        leave(shares[...]) { [self] in
            updateConsumers { [self] error in
                save(if: error == nil && lease.record.isPersistent) { [self] in
                    finish(error) { answer(codes) }
                }
            }
        }
    }

    private func leave(_ shares: ArraySlice<Subscription>, then next: @escaping () -> Void) {
        guard let share = shares.first else { return next() }
        window.stopReading(for: share)
        lease.consumers.leave(share, as: lease.record.id) { [self] error in
            guard error == nil else { return finish(error) {} }
            lease.record.subscriptions[share.request.filter] = nil
            leave(shares.dropFirst(), then: next)
        }
    }

    /// Frees the subscriptions of a session that has ended with its connection, over several turns.
    ///
    /// The record keeps the shared subscriptions, which the lease has yet to leave.
    func discard() {
        guard !lease.record.isPersistent, bySID.count > Self.discardedPerStep else { return }
        for sid in Array(bySID.keys.prefix(Self.discardedPerStep)) {
            guard let subscription = bySID.removeValue(forKey: sid), subscription.share == nil
            else { continue }
            window.retained.cancel(subscription)
            guard lease.record.subscriptions[subscription.request.filter] != nil else { continue }
            window.subscriptions.remove(subscription)
            lease.record.subscriptions[subscription.request.filter] = nil
        }
        peer.space.context.shard.work.charge(steps: 32 * Self.discardedPerStep)
        peer.space.context.steps.add(for: peer.space.account, discard)
    }

    // MARK: Consumers

    private func save(if isNeeded: Bool, then next: @escaping () -> Void) {
        guard isNeeded else { return next() }
        lease.save { [self] isSaved in
            if isSaved { next() } else { finish(lease.failure) {} }
        }
    }

    /// Makes the consumers match the subscriptions, and starts to read them.
    private func updateConsumers(_ completion: @escaping (MQTTError?) -> Void) {
        let work = peer.space.context.shard.work
        if lease.record.hasConsumer, !isConsumerCurrent {
            let own = lease.record.subscriptions.ofOwnConsumer
            work.charge(steps: 8 * own.count)
            return lease.consumers.configureOwn(of: lease.record, for: own) {
                [self] error in
                guard error == nil else { return completion(error) }
                isConsumerCurrent = true
                for subscription in own { subscription.isCollected = true }
                window.startReading(SessionConsumers.name(ofSession: lease.record.id), for: nil)
                updateConsumers(completion)
            }
        }
        work.charge(steps: 8 * usage.shares)
        guard !peer.client.isClosing,
            let share = lease.record.subscriptions.shares.first(where: {
                !window.reads($0) && bySID[sids(of: $0)[0]] != nil
            })
        else { return completion(nil) }
        lease.consumers.join(share, as: lease.record.id) {
            [self] result in
            guard case .success(let consumer) = result else { return completion(result.failure) }
            window.startReading(consumer, for: share)
            updateConsumers(completion)
        }
    }

    /// Ends an operation; after an error, the client must connect and try again.
    private func finish(_ error: MQTTError?, _ answer: () -> Void) {
        isBusy = false
        peer.space.pendingFilters.remove(of: self)
        if let error { peer.fail(error) } else { answer() }
        window.advance()
        peer.didFinishWork()
    }
}
