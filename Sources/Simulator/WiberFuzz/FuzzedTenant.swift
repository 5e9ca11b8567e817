import WiberBackup
import WiberBase
import WiberNATSProtocol
import WiberShardContext

/// A NATS client and an operator of one account, whose user has the same name.
final class FuzzedTenant {
    struct Message {
        let subject: String
        let reply: String?
        let payload: [UInt8]

        var text: String { String(decoding: payload, as: UTF8.self) }
    }

    private let node: FuzzedNode
    private let account: AccountName
    private let connection: ConnectionID
    private var input: [UInt8] = []

    init(_ account: AccountName, on node: FuzzedNode, connection number: UInt64) {
        self.node = node
        self.account = account
        connection = ConnectionID(rawValue: number)
        node.output = { [weak self, other = node.output] in
            if $0 == self?.connection { self?.input += $1 } else { other($0, $1) }
        }
        node.open(connection)
        send(#"CONNECT {"verbose":false,"headers":true,"user":"\#(account)","pass":"pw"}"#)
        send("SUB _INBOX.> inbox")
        node.run(turns: 2)
    }

    /// Sends an operation in the notation of ``AccountProbe``.
    func send(_ operation: String) {
        node.send(AccountProbe.operation(Array(operation.utf8)), on: connection)
    }

    /// Publishes a request, and returns the first messages that arrive afterwards.
    @discardableResult
    func request(_ subject: String, _ body: String = "", header: String? = nil) -> [Message] {
        _ = takeMessages()
        let start = header.map { "HPUB \(subject) _INBOX.r ^ #\nNATS/1.0\r\n\($0)\r\n\r\n" }
        send((start ?? "PUB \(subject) _INBOX.r #\n") + body)
        for _ in 0..<30 where input.isEmpty { node.run(turns: 2, pause: .milliseconds(10)) }
        return takeMessages()
    }

    /// Returns the messages that have arrived, and traps if they are malformed.
    func takeMessages() -> [Message] {
        func text(_ bytes: UnsafeRawBufferPointer) -> String {
            String(decoding: bytes, as: UTF8.self)
        }
        defer { input = [] }
        return input.withUnsafeBytes { bytes in
            var rest = bytes
            var messages: [Message] = []
            while case .operation(let operation, let length) = NATSServerScanner.next(in: rest) {
                rest = .init(rebasing: rest[length...])
                guard case .message(let message) = operation else { continue }
                invariant(text(message.sid) == "inbox", "no subscription is forged: \(text(bytes))")
                messages.append(
                    Message(
                        subject: text(message.subject),
                        reply: message.reply.map(text),
                        payload: Array(message.payload)
                    )
                )
            }
            invariant(rest.isEmpty, "the input of \(account) is well-formed: \(text(rest))")
            return messages
        }
    }

    /// Returns the blocks of a backup, and traps if it starts but is not intact.
    func backUp(_ topic: String) -> [[UInt8]] {
        var blocks: [[UInt8]] = []
        var check = BackupCheck()
        var outcome = node.administer(.beginBackup(topic: topic), in: account)
        while case .block(let session, let block, let isLast)? = outcome {
            do { _ = try check.take(Block.decode(block[...])) } catch {
                invariant(false, "the backup of \(account) is intact: \(error)")
            }
            blocks.append(block)
            if isLast { return blocks }
            outcome = node.administer(.readBackup(session), in: account)
        }
        invariant(blocks.isEmpty, "the backup of \(account) ends: \(outcome.debugDescription)")
        return []
    }

    /// Restores as much as the node accepts, and returns whether that was everything.
    func restore(_ blocks: [[UInt8]], as name: String) -> Bool {
        guard let first = blocks.first, let topic = try? TopicBlock(Block.decode(first[...])) else {
            return false
        }
        var commands: [AdminCommand] = [.createTopic(topic.restored(as: name))]
        commands += blocks.dropFirst().map { .importBlock(topic: name, $0) }
        commands.append(.finishRestore(topic: name))
        return commands.map { node.administer($0, in: account) }.allSatisfy { $0 == .done }
    }
}
