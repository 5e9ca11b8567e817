import WiberAuth
import WiberBase
import WiberFrontend
import WiberJSON
import WiberPeerProtocol
import WiberShardContext

/// Sends the replies to `$SYS` requests, and the events of the system account.
final class SystemOutput {
    /// The subject and the account to which a message goes.
    struct Address {
        let subject: [UInt8]
        let account: AccountName
    }

    private let shard: ShardContext
    private let routing: SubjectRouting
    private let inspector: RouterInspector

    /// The maximum size of a report, which must fit one frame between nodes.
    private static let reportBytesMax = RoutedMessage.bodyBytesMax - (64 << 10)

    /// The number of messages that the node has described itself in, in the system account.
    private var sequence: UInt64 = 0

    init(_ shard: ShardContext, _ frontend: Frontend) {
        self.shard = shard
        (routing, inspector) = (frontend.routing, frontend.inspector)
    }

    /// Whether the system account has any subscription, on any node.
    var isWatched: Bool { inspector.hasSubscriptions(in: shard.accounts.system) }

    /// The address of an event; `nil` if nothing subscribes to it.
    func address(ofEvent text: @autoclosure () -> String) -> Address? {
        guard isWatched else { return nil }
        let (subject, account) = (Array(text().utf8), shard.accounts.system)
        guard inspector.hasSubscriber(subject, in: account) else { return nil }
        return Address(subject: subject, account: account)
    }

    /// Sends an answer, with a report in the field `field`.
    func send(_ answer: SystemAnswer, as field: String = "data", to address: Address) {
        switch answer {
        case .data(let report) where report.count > Self.reportBytesMax:
            let text =
                "The report exceeds 3 MiB. Ask for less with `limit`, `offset` or an account."
            send(.failure(code: 413, text), to: address)
        case .data(let report):
            sendWithServer(to: address) { json in
                json.key(field)
                json.rawValue(report)
            }
        case .done: sendWithServer(to: address) { _ in }
        case .failure(let code, let text):
            sendWithServer(to: address) { json in
                json.object("error") { json in
                    json.field("code", UInt64(clamping: code))
                    json.field("description", text)
                }
            }
        case .silence: break
        }
    }

    /// Sends an event of a type below `io.nats.server.advisory.v1.`.
    func sendAdvisory(_ type: String, to address: Address, _ body: (inout JSONWriter) -> Void) {
        sendWithServer(to: address) { json in
            json.field("type", "io.nats.server.advisory.v1.\(type)")
            let time = String(shard.time.wall.rawValue, radix: 36)
            json.field("id", "\(shard.serverID.prefix(8))\(time)\(String(sequence, radix: 36))")
            json.field("timestamp", shard.time.wall)
            body(&json)
        }
    }

    /// Sends an object with the fields that `body` writes.
    func sendObject(to address: Address, _ body: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        json.object(body)
        send(json.bytes, to: address)
    }

    /// Sends a payload as it is.
    func send(_ payload: [UInt8], to address: Address) {
        shard.work.charge(formatted: payload.count)
        address.subject.withUnsafeBytes { subject in
            payload.withUnsafeBytes { payload in
                let message = NATSPublish(subject: subject, payload: payload)
                routing.post(message, in: address.account)
            }
        }
    }

    /// Writes the fields of a `server` object for a message to an account.
    func describeServer(to account: AccountName, into json: inout JSONWriter) {
        // The sequence would tell an ordinary account how active the others are.
        let isSystem = account == shard.accounts.system
        if isSystem { sequence += 1 }
        NodeDescription(shard).write(
            sequence: isSystem ? sequence : 0,
            at: shard.time.wall,
            into: &json
        )
    }

    private func sendWithServer(to address: Address, _ body: (inout JSONWriter) -> Void) {
        sendObject(to: address) { json in
            json.object("server") { describeServer(to: address.account, into: &$0) }
            body(&json)
        }
    }
}
