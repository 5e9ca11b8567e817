import WiberAuth
import WiberBackup
import WiberBase
import WiberJetStream
import WiberShardContext
import WiberTopic

/// Lets a tenant import a forged topic with valid checksums, by a restore or as a standby.
///
/// The first byte selects the way with its lowest bit, and one of some real topics with the others.
/// Every further four bytes are an edit of that topic's blocks: an offset of 16 bits, a width and a
/// value. The tenant then uses whatever the node has accepted.
///
/// 1. Nothing traps, no turn exceeds its limit, and the output to both accounts is well-formed.
///
/// 2. Another account can still publish, read, be backed up and be restored.
///
/// 3. The forged topic can be backed up, so that it does not end a backup of all accounts.
enum ImportProbe {
    /// The blocks of a topic: a backup, and an outline followed by a part.
    private struct Sample {
        let backup: [[UInt8]]
        let standby: [[UInt8]]
    }

    private static let editsMax = 16
    private static let victim = AccountName("victim") ?? .global
    private static let intruder = AccountName("intruder") ?? .global
    private static let numbers: [UInt64] = [
        0, 1, 1 << 32, 1 << 53 - 1, 1 << 62 - 2, 3 << 61 - 1, 1 << 63 - 1, 1 << 63, .max - 1, .max,
    ]
    private static let samples = [
        (
            #""allow_msg_schedules":true,"max_msgs_per_subject":3,"max_age":3600000000000,"republish":{"src":"t.>","dest":"open.>"}"#,
            #""max_deliver":2,"backoff":[1000000000,2000000000],"filter_subject":"t.*""#
        ),
        (
            #""retention":"workqueue","discard":"new","max_bytes":99999,"first_seq":7,"max_msg_size":999"#,
            #""max_deliver":1,"metadata":{"wiber.dlq":"D","wiber.key":"subject"}"#
        ),
        (
            #""retention":"interest","subject_delete_marker_ttl":1000000000,"subject_transform":{"src":"t.*","dest":"t.{{wildcard(1)}}"},"sources":[{"name":"D"},{"name":"X","external":{"api":"open.API","deliver":"d"}}]"#,
            #""inactive_threshold":9000000000,"metadata":{"wiber.order":"event-time","wiber.order.window":"100ms"}"#
        ),
    ].map(sample)

    static func check(_ bytes: UnsafeRawBufferPointer) {
        guard let selector = bytes.first else { return }
        let sample = samples[Int(selector / 2) % samples.count]
        let edits = Array(bytes.dropFirst().prefix(4 * editsMax))
        let node = makeNode()
        node.run(turns: 2, pause: .seconds(5))  // The samples are then in the past.
        let service = FuzzedTenant(victim, on: node, connection: 10)
        service.send("UNSUB inbox")
        service.send("SUB open.> inbox")
        let tenant = FuzzedTenant(intruder, on: node, connection: 12)
        tenant.request("$JS.API.STREAM.CREATE.D", #"{"name":"D"}"#)
        if selector.isMultiple(of: 2) {
            _ = tenant.restore(forge(sample.backup, edits), as: "T")
        } else {
            follow(forge(sample.standby, edits), tenant, node)
        }
        let stored = tenant.request("$JS.API.STREAM.MSG.GET.T", #"{"last_by_subj":"t.d"}"#)
        invariant(
            !edits.isEmpty || stored.contains { $0.text.contains("t.d") },
            "an honest topic is imported: \(stored.map(\.text))"
        )
        use(tenant, node)
        _ = service.takeMessages()
        checkVictim(FuzzedTenant(victim, on: node, connection: 14))
    }

    private static func makeNode() -> FuzzedNode {
        var own = Account(victim, hasJetStream: true)
        own.exports = [Export(.service, "open.>")]
        var other = Account(intruder, hasJetStream: true)
        other.imports = [Import(.service, "open.>", from: victim)]
        other.jetStream?.all.diskBytes = 16 << 20
        let rules = [">", "$JS.API.STANDBY.CLOSE"].compactMap { SubjectRule($0) }
        var policy = AccessPolicy(
            users: [victim, intruder].map {
                User(
                    name: $0.description,
                    proof: .password(Secret("pw")),
                    role: .operator,
                    permissions: Permissions(publish: SubjectRules(allow: rules)),
                    account: $0
                )
            }
        )
        policy.accounts = AccountTable([own, other])
        guard let node = try? FuzzedNode(access: policy) else {
            preconditionFailure("an empty disk opens")
        }
        node.run(turns: 12)
        return node
    }

    // MARK: Forging

    private static func sample(settings: String, consumer: String) -> Sample {
        let node = makeNode()
        let owner = FuzzedTenant(victim, on: node, connection: 10)
        let requests = [
            ("STREAM.CREATE.D", #"{"name":"D"}"#),
            (
                "STREAM.CREATE.T",
                #"{"name":"T","subjects":["t.>"],"allow_direct":true,"allow_msg_ttl":true,\#(settings)}"#
            ),
            (
                "CONSUMER.CREATE.T.C",
                #"{"stream_name":"T","config":{"durable_name":"C","ack_policy":"explicit",\#(consumer)}}"#
            ),
        ]
        for (subject, json) in requests {
            let response = owner.request("$JS.API.\(subject)", json).map(\.text)
            invariant(response.first?.contains("created") == true, "\(subject): \(response)")
        }
        owner.request("D", "x")
        for (subject, header) in [
            ("t.a", "Nats-Msg-Id: 1"), ("t.b", "Nats-Msg-Id: 2"), ("t.a", "Wiber-Event-Time: 5"),
            ("t.c", "A: b"), ("t.d", "Nats-TTL: 1h"),
            ("t.s", "Nats-Schedule: @every 1s\r\nNats-Schedule-Target: t.e"),
        ] {
            owner.request(subject, "x", header: header)
        }
        node.run(turns: 6, pause: .milliseconds(100))
        work(owner, replies: ["+WPI", "+ACK", "-NAK"])
        node.run(turns: 6, pause: .milliseconds(100))
        var splitter = BlockSplitter()
        for query in [#"{"outline":true}"#, #"{"from":1}"#] {
            splitter.append(owner.request("$JS.API.STREAM.EXPORT.T", query).flatMap(\.payload)[...])
        }
        var standby: [[UInt8]] = []
        while let next = try? splitter.next() { standby.append(Array(next.bytes)) }
        return Sample(backup: owner.backUp("T"), standby: standby)
    }

    /// Applies the edits to the payloads of the blocks, and gives them new checksums.
    private static func forge(_ encoded: [[UInt8]], _ edits: [UInt8]) -> [[UInt8]] {
        let blocks = encoded.compactMap { try? Block.decode($0[...]) }
        var bytes = blocks.flatMap(\.payload)[...]
        for start in stride(from: 0, to: edits.count - 3, by: 4) {
            let offset = (Int(edits[start]) | Int(edits[start + 1]) << 8) % bytes.count
            let width = [1, 4, 8][Int(edits[start + 2]) % 3]
            let value = edits[start + 3]
            let number = width == 1 ? UInt64(value) : numbers[Int(value) % numbers.count]
            for index in 0..<min(width, bytes.count - offset) {
                bytes[offset + index] = UInt8(truncatingIfNeeded: number >> (8 * index))
            }
        }
        var writer = BlockWriter()
        return blocks.map { block in
            if block.kind == .topic { writer = BlockWriter() }
            defer { bytes.removeFirst(block.payload.count) }
            return writer.block(block.kind, Array(bytes.prefix(block.payload.count)))
        }
    }

    /// Answers as the primary of the tenant's standby for a while, and then promotes that.
    private static func follow(_ blocks: [[UInt8]], _ tenant: FuzzedTenant, _ node: FuzzedNode) {
        var route = RemoteRoute(name: "p")
        route.account = intruder
        node.handle(.remote(.reloaded([route])))
        let identity = (try? OutlineBlock(Block.decode(blocks[0][...])))?.identity.low ?? 1
        var list = StreamNames.table.blank
        list.names = ["T"]
        list.total = 1
        list.protocolVersion = StreamNames.currentProtocol
        list.role = AccountRole(site: identity)
        let names = StreamNames.table.encode(list)
        node.remote = { [unowned node] channel, operation in
            guard case .publish(let request) = operation, let reply = request.reply,
                let query = try? ExportRequest.table.decode(request.payload), query.from <= 1
            else { return }
            var payload = query.isOutline ? blocks[0] : Array(blocks.dropFirst().joined())
            if request.subject.hasSuffix("NAMES") { payload = names }
            var messages = RemoteMessages()
            messages.append(subject: reply, reply: "", headers: [], payload: payload)
            node.handle(.remote(.received(channel: channel, messages, areReplies: true)))
        }
        let source = #"{"name":"$STANDBY","external":{"api":"$JS.p.API"}}"#
        tenant.request(
            "$JS.API.STREAM.CREATE.$STANDBY",
            #"{"name":"$STANDBY","sources":[\#(source)]}"#
        )
        // A source waits three seconds for an origin that this primary does not list.
        node.run(turns: 140, pause: .milliseconds(50))
        tenant.request("$JS.API.STANDBY.CHANGE", #"{"action":"promote"}"#)
        node.run(turns: 60)  // The meta leader finishes the promotion.
    }

    // MARK: Using

    private static func work(_ tenant: FuzzedTenant, replies: [String]) {
        let jobs = tenant.request(
            "$JS.API.CONSUMER.MSG.NEXT.T.C",
            #"{"batch":\#(replies.count),"no_wait":true}"#
        )
        for (subject, reply) in zip(jobs.compactMap(\.reply), replies) {
            tenant.send("PUB \(subject) #\n\(reply)")
        }
    }

    private static func use(_ tenant: FuzzedTenant, _ node: FuzzedNode) {
        let copy = #"{"name":"M","mirror":{"name":"T"},"republish":{"dest":"open.>"}}"#
        tenant.request("$JS.API.STREAM.CREATE.M", copy)
        for round in 1...3 {
            tenant.request("t.a", "y", header: "Nats-Msg-Id: \(round)")
            work(tenant, replies: ["-NAK", "+ACK", "+TERM", "+WPI"])
            tenant.request("$JS.API.CONSUMER.INFO.T.C")
            tenant.request("$JS.API.DIRECT.GET.T", #"{"seq":1,"batch":9,"next_by_subj":">"}"#)
            node.run(turns: 3, pause: .seconds(round == 2 ? 11 : 1))
        }
        _ = tenant.backUp("T")
        tenant.request("$JS.API.STREAM.INFO.T", #"{"subjects_filter":">","deleted_details":true}"#)
        tenant.request("$JS.API.STREAM.EXPORT.T", #"{"outline":true}"#)
        tenant.request("$JS.API.STREAM.PURGE.T", #"{"keep":1}"#)
    }

    private static func checkVictim(_ owner: FuzzedTenant) {
        owner.request("$JS.API.STREAM.CREATE.S", #"{"name":"S","allow_direct":true}"#)
        owner.request("S", "kept")
        let blocks = owner.backUp("S")
        let lamport = blocks.lazy.compactMap { try? MessageBlock(Block.decode($0[...])) }.first?
            .messages.first?.lamport
        invariant(
            lamport ?? .max < LogicalTime.lamportEnd / 2,
            "the victim's message is backed up, and the clock has space"
        )
        owner.request("$JS.API.STREAM.DELETE.S")
        invariant(owner.restore(blocks, as: "S"), "the victim's topic is restored")
        let read = owner.request("$JS.API.DIRECT.GET.S", #"{"seq":1}"#).map(\.text)
        invariant(read == ["kept"], "the victim reads its message: \(read)")
    }
}
