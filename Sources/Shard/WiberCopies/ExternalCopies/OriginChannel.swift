import WiberBase
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// The way from an account of this cluster to the JetStream API of an external origin.
struct OriginRoute: Hashable {
    let account: AccountName
    /// The remote; `nil` for a domain or an imported API.
    let remote: RemoteRoute?
    /// The start of the API's subjects, without a final dot.
    let apiPrefix: String
    /// The name of the remote or the domain; empty for an imported API.
    private let name: ByteString
    /// Whether the domain is this cluster's own.
    let isOwn: Bool

    init(to origin: TopicConfiguration.Origin, in account: AccountName, _ shard: ShardContext) {
        (self.account, name) = (account, origin.remote)
        remote = shard.remotes.route(to: origin, in: account)
        apiPrefix = remote?.apiPrefix ?? origin.apiPrefix.text
        isOwn = remote == nil && !name.isEmpty && name.text == shard.configuration.jetStream.domain
    }

    /// The problem to report if nothing answers the API's subjects.
    var absence: OriginStatus.Problem {
        remote != nil ? .unreachable : name.isEmpty ? .notImported : .unknownRemote
    }

    /// Whether the name still means the same, after the remotes were reloaded.
    func isCurrent(_ shard: ShardContext) -> Bool {
        remote == shard.remotes.first { $0.name == name && $0.account == account }
    }
}

/// One attempt's requests to an external origin, and its subscription to a deliver subject.
///
/// Input arrives in the middle of routing. Its receivers may only take note of it, and must do
/// everything else when the routine runs.
final class OriginChannel {
    private let shard: ShardContext
    private let output: ClientOutput
    private let replyPrefix: String
    let id: UInt64
    let route: OriginRoute
    /// Runs the routine that owns the channel.
    let wake: () -> Void

    /// Gets each response, with the number of its request.
    var onResponse: (UInt64, NATSPublish) -> Void = { _, _ in }
    /// Gets each message on the deliver subject.
    var onDelivery: (NATSPublish) -> Void = { _ in }
    /// Whether ``OriginLinks`` has the channel in its line for turns.
    var isInLine = false
    /// Why the channel is of no more use; `nil` while it works.
    private(set) var failure: OriginStatus.Problem?
    private var lastRequest: UInt64 = 0
    private var subscription: UInt64?

    init(
        _ id: UInt64,
        _ route: OriginRoute,
        replyPrefix: String,
        _ shard: ShardContext,
        _ output: ClientOutput,
        _ wake: @escaping () -> Void
    ) {
        (self.id, self.route, self.replyPrefix) = (id, route, replyPrefix)
        (self.shard, self.output, self.wake) = (shard, output, wake)
    }

    /// The number that the next request gets.
    var nextRequest: UInt64 { lastRequest + 1 }

    /// Sends a request to an endpoint such as `STREAM.INFO.orders`, and returns its number.
    ///
    /// The response may arrive before this call returns.
    func request(
        _ endpoint: String,
        _ payload: [UInt8] = [],
        headers: [(name: String, value: String)] = []
    ) -> UInt64 {
        lastRequest += 1
        var message = RemoteOperation.Publish("\(route.apiPrefix).\(endpoint)")
        (message.reply, message.headers) = ("\(replyPrefix)\(lastRequest)", headers)
        message.payload = payload
        if !publish(message) { fail(route.absence) }
        return lastRequest
    }

    /// Sends a message, and returns `false` if it is known that nothing receives it.
    func publish(_ message: RemoteOperation.Publish) -> Bool {
        shard.work.charge(formatted: 64 + message.payload.count)
        guard Array(message.subject.utf8).withUnsafeBytes(NATSPublish.isDeliverable) else {
            return false
        }
        guard route.remote == nil else {
            shard.emit(.remote(channel: id, .publish(message)))
            return true
        }
        let lines = message.headers.map { "\($0.name): \($0.value)\r\n" }.joined()
        let headers = lines.isEmpty ? [] : Array("NATS/1.0\r\n\(lines)\r\n".utf8)
        let (subject, reply) = (Array(message.subject.utf8), Array((message.reply ?? "").utf8))
        return (subject + reply + headers + message.payload).withUnsafeBytes { bytes in
            let rest = bytes.dropFirst(subject.count + reply.count)
            var outgoing = NATSPublish(
                subject: .init(rebasing: bytes[..<subject.count]),
                payload: .init(rebasing: rest.dropFirst(headers.count))
            )
            if !reply.isEmpty {
                outgoing.reply = .init(rebasing: bytes[subject.count..<rest.startIndex])
            }
            if !headers.isEmpty { outgoing.headers = .init(rebasing: rest.prefix(headers.count)) }
            return output.outlet?.request(outgoing, ofOwnAPI: route.isOwn, in: route.account)
                == true
        }
    }

    /// Subscribes to the deliver subject, which makes the consumer start.
    func listen(to subject: String) {
        guard route.remote == nil else { return shard.emit(.remote(channel: id, .listen(subject))) }
        subscription = output.outlet?.subscribe(to: Array(subject.utf8), in: route.account) {
            [weak self] in self?.receive($0)
        }
    }

    func close() {
        (onResponse, onDelivery) = ({ _, _ in }, { _ in })
        if route.remote != nil { shard.emit(.remote(channel: id, .close)) }
        if let subscription = subscription.take() { output.outlet?.unsubscribe(subscription) }
    }

    // MARK: Input

    func receive(_ message: NATSPublish) {
        onDelivery(message)
        wake()
    }

    func receive(reply message: NATSPublish) {
        let token = message.subject.dropFirst(replyPrefix.utf8.count).prefix(24)
        guard let number = UInt64(String(decoding: token, as: UTF8.self)) else { return }
        guard JetStreamReply.Status(message)?.kind != .unavailable else {
            return fail(route.absence)
        }
        onResponse(number, message)
        wake()
    }

    func fail(_ problem: OriginStatus.Problem) {
        failure = failure ?? problem
        wake()
    }
}
