import WiberBase
import WiberClientProtocols
import WiberDelivery
import WiberJetStream
import WiberShardContext

/// The reply subjects of this node's own requests, which no client may use.
///
/// The response to `_R_.<node>.<token>` goes straight to that node. Any other reply, and one that
/// crosses an import, needs a subscription: each account has one to `_W_.Q.<random>.*`.
final class ReplyAddresses {
    private final class Inbox: NodeInbox {
        let prefix: [UInt8]
        private let account: AccountName
        private unowned let requester: Requester

        init(_ prefix: [UInt8], _ account: AccountName, _ requester: Requester) {
            self.prefix = prefix
            self.account = account
            self.requester = requester
        }

        func receive(_ message: NATSPublish, by target: UnsafeRawBufferPointer) {
            guard let ticket = ticket(target) else { return }
            requester.receive(JetStreamReply(message), for: ticket)
        }

        func expects(_ subject: UnsafeRawBufferPointer) -> Bool { ticket(subject) != nil }

        private func ticket(_ subject: UnsafeRawBufferPointer) -> RequestTicket? {
            let token: UInt64 = subject.dropFirst(prefix.count)
                .reduce(0) { $0 &* 10 &+ UInt64($1 &- UInt8(ascii: "0")) }
            return requester.ticket(token).flatMap { $0.request.account == account ? $0 : nil }
        }
    }

    /// The size of a subject with two numbers of 20 digits, in bytes.
    private static let lengthMax: Int = 45
    private static let directPrefix: [UInt8] = Array("_R_.".utf8)

    private let shard: ShardContext
    private let output: ClientOutput
    private var inboxes: [AccountName: Inbox] = [:]

    init(_ shard: ShardContext, _ output: ClientOutput) {
        self.shard = shard
        self.output = output
    }

    func subject(of ticket: RequestTicket, for requester: Requester) -> [UInt8] {
        var subject: [UInt8] = []
        subject.reserveCapacity(Self.lengthMax)
        if ticket.request.isDirect {
            subject += Self.directPrefix
            subject += "\(shard.selfID).".utf8
        } else {
            subject += inbox(of: ticket.request.account, for: requester).prefix
        }
        subject.appendDecimal(ticket.token)
        return subject
    }

    /// Reads a direct reply subject, or returns `nil` for any other.
    static func direct(_ reply: some Collection<UInt8>) -> (node: NodeID, token: UInt64)? {
        guard reply.starts(with: directPrefix) else { return nil }
        let numbers: [UInt64] = reply.dropFirst(directPrefix.count)
            .split(separator: UInt8(ascii: "."))
            .compactMap { UInt64(String(decoding: $0, as: UTF8.self)) }
        guard numbers.count == 2 else { return nil }  // It is the reply of an imported service.
        return (NodeID(numbers[0]), numbers[1])
    }

    private func inbox(of account: AccountName, for requester: Requester) -> Inbox {
        if let inbox = inboxes[account] { return inbox }
        let name = String(shard.random.next(), radix: 36)
        let inbox = Inbox(Array("\(NATSReserved.privatePrefix)Q.\(name).".utf8), account, requester)
        inboxes[account] = inbox
        output.outlet?.listen(to: inbox.prefix + "*".utf8, in: account, inbox)
        return inbox
    }
}
