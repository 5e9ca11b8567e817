import Testing
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberShardContext
import WiberTopic

/// The topic `t` as a tenant can forge it, with valid checksums.
struct ForgedTopic {
    enum Way: CaseIterable { case restore, standby }

    static let identity = UniqueID(high: 5, low: 7)

    var settings = TopicConfiguration(name: "t", replicas: 1)
    var consumers = ConsumerState()
    /// The nanoseconds that are added to the timestamps of further messages.
    var timeOffset: UInt64 = 0
    private(set) var messages: [ImportedMessage] = []

    var next: Sequence { messages.last?.sequence.next ?? Sequence(1) }

    mutating func add(
        _ subject: String? = "t.a",
        headers: String? = nil,
        lamport: UInt64 = 1,
        at sequence: UInt64? = nil,
        flags: UInt8 = 0,
        isTimer: Bool = false
    ) {
        var body = [flags | (subject == nil ? 0 : 1) | (headers == nil ? 0 : 8)]
        if let subject {
            body.appendInteger(UInt16(subject.utf8.count))
            body += subject.utf8
        }
        if let headers { body.appendString(headers) }
        if isTimer {
            body[0] |= 16
            body.appendInteger(UInt64(1) << 63)
        }
        let time = Timestamp(1_767_225_600_000_000_000 + timeOffset + UInt64(messages.count))
        body += "x".utf8
        messages.append(
            ImportedMessage(
                sequence: sequence.map { Sequence($0) } ?? next,
                time: time,
                lamport: lamport,
                body: body[...]
            )
        )
    }

    /// Adds a job with the ID `a`, which names `origin` as the sequence at which it was published.
    mutating func addJob(_ subject: String, own: String? = nil, origin: UInt64? = nil) {
        let field = own.map { "Wiber-Job-Subject: \($0)\r\n" } ?? ""
        var bytes = Array("\(subject)NATS/1.0\r\nWiber-Job-Id: a\r\n\(field)\r\n".utf8)
        bytes.appendInteger(origin ?? 0)
        bytes.appendInteger(UInt64(1))  // The time of the publish.
        var encoded: [UInt8] = []
        bytes.withUnsafeBytes { bytes in
            var body = MessageBody(payload: .init(rebasing: bytes.prefix(1)))
            body.subject = .init(rebasing: bytes.prefix(subject.utf8.count))
            body.headers = .init(rebasing: bytes.dropFirst(subject.utf8.count).dropLast(16))
            if origin != nil { body.internalID = .init(rebasing: bytes.suffix(16)) }
            body.encode(into: &encoded)
        }
        add()
        messages[messages.count - 1].body = encoded[...]
    }

    mutating func addConsumer(
        _ name: ByteString,
        _ change: (inout ConsumerConfiguration) -> Void = { _ in }
    ) {
        var settings = ConsumerConfiguration()
        settings.name = name
        settings.isDurable = true
        change(&settings)
        consumers.insert(
            StoredConsumer(
                id: UInt64(consumers.count + 1),
                configuration: settings,
                created: Timestamp(1),
                continuing: PortableProgress(),
                now: Timestamp(1)
            )
        )
    }

    func part(from start: UInt64) -> [UInt8] {
        Array(blocks(withConsumers: false, from: start).joined())
    }

    func blocks(withConsumers: Bool, from start: UInt64 = 0) -> [[UInt8]] {
        let messages = messages.filter { $0.sequence.rawValue >= start }
        let totals = BackupTotals(messages)
        let topic = TopicBlock(
            backup: Self.identity,
            takenAt: .zero,
            firstSequence: Sequence(1),
            nextSequence: next,
            totals: totals,
            configuration: settings
        )
        var rows = [UInt8](repeating: 0, count: 8)
        rows.appendInteger(UInt32(messages.count))
        for message in messages {
            for number in [message.sequence.rawValue, message.time.rawValue, message.lamport] {
                rows.appendInteger(number)
            }
            rows.appendBlob(Array(message.body))
        }
        var writer = BlockWriter()
        var blocks = [writer.block(.topic, topic.payload)]
        if !messages.isEmpty { blocks.append(writer.block(.messages, rows)) }
        for records in withConsumers ? consumers.checkpoint : [] {
            blocks.append(
                writer.block(
                    .consumers,
                    ConsumerBlock(last: next.previous, nextSequence: next, records: records).payload
                )
            )
        }
        let end = EndBlock(
            last: next.previous,
            nextSequence: next,
            totals: totals,
            consumers: UInt32(consumers.count)
        )
        return blocks + [writer.block(.end, end.payload)]
    }

    var outline: OutlineBlock {
        var page = OutlineBlock(sequences: Sequence(1)..<next)
        page.identity = Self.identity
        page.configuration = settings
        page.consumers = .init(records: consumers.page(from: "").records)
        return page
    }
}

/// Imports into the account `B` of a single node.
extension NodeHarness {
    static let standbySettings =
        #"{"name":"$STANDBY","sources":[{"name":"$STANDBY","external":{"api":"$JS.p.API"}}]}"#

    static func nameList(_ names: [String], hasMore: Bool = false) -> [UInt8] {
        let total = names.count + (hasMore ? 1 : 0)
        let role = String(decoding: AccountRole.table.encode(AccountRole(site: 7)), as: UTF8.self)
        let primary = #""wiber_protocol":\#(StreamNames.currentProtocol),"wiber_role":\#(role)"#
        return Array(#"{"streams":\#(names),"total":\#(total),\#(primary)}"#.utf8)
    }

    func administer(_ command: AdminCommand, in account: String) -> AdminOutcome? {
        let count = machines[0].outcomes.count
        handle(0, .admin(UInt64(100 + count), command, in: .tenant(account)))
        return run { self.machines[0].outcomes.count > count } ? machines[0].outcomes.last : nil
    }

    /// Starts a standby whose primary answers with `names` and `export`, and returns its status.
    @discardableResult
    func follow(
        names: @escaping () -> [UInt8],
        export: @escaping (ExportRequest) -> [UInt8]? = { _ in nil }
    ) -> String {
        var route = RemoteRoute(name: "p")
        route.account = .tenant("B")
        handle(0, .remote(.reloaded([route])))
        onRemote = { [unowned self] channel, operation in
            guard case .publish(let request) = operation,
                let query = try? ExportRequest.table.decode(request.payload),
                let payload = request.subject.hasSuffix("NAMES") ? names() : export(query)
            else { return }
            var messages = RemoteMessages()
            messages.append(subject: request.reply ?? "", reply: "", headers: [], payload: payload)
            after(.milliseconds(10)) { [messages] in
                $0.handle(0, .remote(.received(channel: channel, messages, areReplies: true)))
            }
        }
        let client = tenant("B")
        #expect(
            tenantRequest(client, "$JS.API.STREAM.CREATE.$STANDBY", Self.standbySettings).contains(
                "did_create"
            )
        )
        run(for: .seconds(2))
        return tenantRequest(client, "$JS.API.STREAM.INFO.$STANDBY")
    }

    /// Imports a topic, and returns the refusal of a restore or the status of a standby.
    @discardableResult
    func bringIn(_ topic: ForgedTopic, by way: ForgedTopic.Way) throws -> String {
        guard way == .restore else {
            let part = topic.part(from: 0)
            let status = follow {
                Self.nameList([topic.settings.name.text])
            } export: {
                $0.isOutline ? topic.outline.encoded : $0.from < topic.next.rawValue ? part : nil
            }
            tenantRequest(tenant("B"), "$JS.API.STANDBY.CHANGE", #"{"action":"promote"}"#)
            #expect(run { self.machines[0].core?.meta.role(of: .tenant("B")).state != .promoting })
            return status
        }
        let blocks = topic.blocks(withConsumers: true)
        let name = topic.settings.name.text
        var commands: [AdminCommand] = [.createTopic(try Self.topic(blocks).restored(as: name))]
        commands += blocks.dropFirst().map { .importBlock(topic: name, $0) }
        for command in commands + [.finishRestore(topic: name)] {
            if let text = administer(command, in: "B")?.refusal { return text }
        }
        return ""
    }
}
