import WiberBase
import WiberDelivery
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// Carries the messages between this node's copies and their origins in other clusters.
///
/// A remote is reached through the host. A domain or an imported API is reached through the
/// router, so its leaf node connection may end on any node
/// (docs/design/copies.md#external-origins).
final class OriginLinks {
    private let shard: ShardContext
    private let output: ClientOutput
    let standbyMemory: StandbyMemory
    /// Sends a request to this cluster's own API, which a higher layer answers.
    var submitLocally: CopyService.Submit = { _, _, _, _ in }
    /// Tells the copier of a standby topic, on any node, that its origin may have changed.
    var wakeCopier: (GroupID) -> Void = { _ in }

    /// The most memory for messages that wait for a log, besides a little for each origin.
    private static let heldBytesMax = 128 << 20
    /// The number of copies that start to catch up over one route at a time.
    static let turnsMax = 8

    private var channels: [UInt64: OriginChannel] = [:]
    /// The start of the reply subjects in each account that has sent a request through the router.
    private var replyPrefixes: [AccountName: String] = [:]
    /// The channels that catch up on each route, followed by those that wait for their turn.
    private var turns: [OriginRoute: [UInt64]] = [:]
    /// The state of each remote that a standby uses.
    private var primaries: [RemoteRoute: PrimaryLink] = [:]
    /// The requests that delete the consumers of removed copies.
    private var deletions: [(route: OriginRoute, endpoint: String)] = []
    private var budget: SharedBudget
    private var counts = (reads: UInt64(0), failures: UInt64(0))

    init(_ context: CopyContext) {
        (shard, output) = (context.shard, context.output)
        standbyMemory = StandbyMemory(shard)
        budget = SharedBudget(
            limit: shard.configuration.memory.buffer(Self.heldBytesMax),
            shard.tenancy
        )
    }

    // MARK: Channels

    /// Opens a channel, whose input wakes a routine.
    func open(_ route: OriginRoute, wake: @escaping () -> Void) -> OriginChannel {
        sweep()  // A deletion must not overtake the creation of a consumer with the same name.
        counts.reads += 1
        let id = shard.token()
        let start = route.remote.map { "\($0.inboxPrefix).\(randomToken())" }
        let replies = start ?? replyPrefix(in: route.account) + String(id, radix: 36)
        let channel = OriginChannel(id, route, replyPrefix: replies + ".", shard, output, wake)
        channels[id] = channel
        if let remote = route.remote {
            shard.emit(.remote(channel: id, .open(remote, replies: replies + ".*")))
        }
        return channel
    }

    func close(_ channel: OriginChannel, hasFailed: Bool) {
        if hasFailed { counts.failures += 1 }
        endTurn(of: channel)
        channels[channel.id] = nil
        channel.close()
    }

    /// Returns the state that all requests of a standby on a route share.
    func primary(on route: OriginRoute) -> PrimaryLink {
        guard let remote = route.remote else { return PrimaryLink() }
        let link = primaries[remote] ?? PrimaryLink()
        primaries[remote] = link
        return link
    }

    /// Asks an origin once to delete a consumer, as soon as no other component is running.
    func deleteConsumer(_ name: String, of stream: ByteString, on route: OriginRoute) {
        deletions.append((route, Endpoint.consumerDelete.path(stream, name)))
    }

    func sweep() {
        guard !deletions.isEmpty else { return }
        let due = deletions
        deletions = []
        for (route, endpoint) in due {
            let channel = open(route) {}
            _ = channel.request(endpoint)
            if channel.failure != nil {
                let text: StaticString = "the origin of a removed copy may still have its consumer"
                shard.trace(.warning, text, [("request", "\(route.apiPrefix).\(endpoint)")])
            }
            close(channel, hasFailed: false)
        }
    }

    func handle(_ event: RemoteEvent) {
        switch event {
        case .received(let id, let messages, let areReplies):
            guard let channel = channels[id] else { return }
            if let remote = channel.route.remote { primaries[remote]?.didProgress(at: shard.now) }
            messages.forEachMessage { message in
                shard.work.charge(bytes: 64 + message.payload.count)
                if areReplies { channel.receive(reply: message) } else { channel.receive(message) }
            }
        case .progressed(let remote): primaries[remote]?.didProgress(at: shard.now)
        case .failed(let id, let problem): channels[id]?.fail(problem)
        case .reloaded(let remotes):
            shard.remotes = remotes
            primaries = primaries.filter { remotes.contains($0.key) }
            for id in channels.keys.sorted() where channels[id]?.route.isCurrent(shard) == false {
                channels[id]?.fail(.unreachable)
            }
        }
    }

    /// Returns a subject token that nobody can guess.
    func randomToken() -> String { String(shard.random.next() >> 12, radix: 36) }

    /// Subscribes to the replies in an account, when the first request is sent there.
    private func replyPrefix(in account: AccountName) -> String {
        if let prefix = replyPrefixes[account] { return prefix }
        let prefix = "\(Sourcing.replyStart)\(randomToken())."
        replyPrefixes[account] = prefix
        _ = output.outlet?.subscribe(to: Array("\(prefix)*.*".utf8), in: account) {
            [unowned self] message in
            let token = message.subject.dropFirst(prefix.utf8.count).prefix(16)
                .prefix { $0 != UInt8(ascii: ".") }
            guard let id = UInt64(String(decoding: token, as: UTF8.self), radix: 36),
                let channel = channels[id], channel.route.account == account,
                channel.route.remote == nil
            else { return }
            channel.receive(reply: message)
        }
        return prefix
    }

    // MARK: Limits

    /// Returns whether a channel may ask for many messages now, and wakes it later otherwise.
    ///
    /// An origin disconnects a link for which all its streams send their backlog at once.
    func takeTurn(_ channel: OriginChannel, among count: Int = turnsMax) -> Bool {
        if !channel.isInLine { turns[channel.route, default: []].append(channel.id) }
        channel.isInLine = true
        return turns[channel.route]?.prefix(count).contains(channel.id) == true
    }

    func endTurn(of channel: OriginChannel) {
        guard channel.isInLine else { return }
        channel.isInLine = false
        turns[channel.route]?.removeAll { $0 == channel.id }
        let line = turns[channel.route] ?? []
        for id in line.prefix(Self.turnsMax) { channels[id]?.wake() }
        if line.isEmpty { turns[channel.route] = nil }
    }

    func hasSpace(for bytes: Int, in account: AccountName) -> Bool {
        budget.admits(bytes, in: account)
    }

    func charge(_ bytes: Int, to account: AccountName) { budget.charge(bytes, to: account) }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_remote_reads_total",
                "Attempts to start reading a stream in another cluster.",
                counts.reads
            ),
            .counter(
                "wiber_remote_read_failures_total",
                "Reads of streams in other clusters that have failed.",
                counts.failures
            ),
            standbyMemory.metric,
        ]
    }
}
