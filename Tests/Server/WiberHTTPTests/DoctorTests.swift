import Synchronization
import Testing
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberManagementAPI
import WiberNode
import WiberNodeClient
import WiberPeerProtocol
import WiberShardContext
import WiberTime

@testable import WiberHTTP

@Suite("Finding what needs attention")
struct DoctorTests {
    func snapshot(
        _ topics: [HealthSnapshot.Topic] = [],
        down: [String] = []
    ) -> HealthSnapshot {
        let nodes = ["n1", "n2", "n3"].map {
            ClusterStatus.Node(
                id: $0,
                host: "",
                port: 1,
                httpPort: 2,
                state: down.contains($0) ? "dead" : "alive",
                isDrained: false,
                isLeaving: false,
                metaRole: "voter",
                replicas: 0,
                leaders: 0,
                since: .zero,
                roundTrip: nil
            )
        }
        let cluster = ClusterStatus(
            cluster: "demo",
            clusterID: .zero,
            node: "n1",
            metaLeader: "n1",
            nodes: nodes
        )
        return HealthSnapshot(time: .zero, cluster: cluster, quorum: .present, topics: topics)
    }

    func topic(
        _ name: TopicName,
        _ availability: HealthSnapshot.Availability = .healthy
    ) -> HealthSnapshot.Topic {
        var topic = HealthSnapshot.Topic(name, availability)
        (topic.consumers, topic.messages) = (1, 3)
        return topic
    }

    func consumer(
        pending: Int = 1_000,
        _ activity: String,
        _ more: String = #""config":{"durable_name":"c"}"#
    ) -> [UInt8] {
        let explanation = #""wiber_explanation":"It waits. Nobody pulls. Start a client.""#
        return Array(
            #"{"name":"c","num_pending":\#(pending),\#(explanation),"wiber_activity":{\#(activity)},\#(more)}"#
                .utf8
        )
    }

    func scan(
        _ consumers: [UInt8]...,
        of topic: TopicName = "orders"
    ) -> Diagnosis.Consumers {
        var scan = ConsumerScan()
        scan.add(consumers, of: topic)
        return Diagnosis.Consumers(scan: scan)
    }

    func kinds(_ diagnosis: Diagnosis) -> [String] {
        diagnosis.findings.map { "\($0.severity) \($0.kind.rawValue)" }
    }

    func usage(
        _ budget: String,
        percent: Int,
        cached: Int = 0,
        impaired: Int = 0
    ) throws -> UsageReport {
        try UsageReport(
            json: """
                {"node":"n1","disk":{"total_bytes":null,"free_bytes":null,"data_bytes":1},
                "setup":\(String(decoding: UsageReport.Setup().json, as: UTF8.self)),
                "hubs_disconnected":0,"loop_busy_percent":0,"topics_ahead":0,
                "budgets":[{"name":"\(budget)","unit":"bytes","used":\(percent),"cached":\(cached),"limit":100,"exhausted":false}],
                "corruption":{"found":0,"repairing":0,"impaired_replicas":\(impaired),"diverged_replicas":0}}
                """
        )
    }

    @Test func `the worst findings come first, and those of one kind are capped`() {
        var mirror = topic("copy")
        var origin = OriginStatus(key: 1)
        origin.problem = .recreated
        (mirror.origins, mirror.isMirror) = ([("orders", origin)], true)
        let many = (1_000..<3_000).reversed().map {
            topic(TopicName("t\($0)", in: .global), .lagging)
        }
        let diagnosis = Diagnosis(
            snapshot(many + [mirror, topic("single", .leaderless)], down: ["n3"]),
            scan(),
            .hidden
        )
        #expect(
            diagnosis.listed.prefix(4).map { $0.text().title } == [
                "Node n3 is down", "Topic single has no leader",
                "Mirror copy has stopped copying from orders", "Topic t1000 is under-replicated",
            ]
        )
        #expect(diagnosis.listed.count == 3 + Diagnosis.listedMax)
        #expect(
            diagnosis.summary
                == "Degraded: 2 of 3 nodes up, 1 topic without a leader, 1 stopped copy, 2,000 topics under-replicated."
        )
        #expect(diagnosis.report.omitted == 1_990)
    }

    @Test(
        arguments: [
            (#""is_stuck":true"#, "consumer_stuck"),
            (#""trend":"growing","ack_rate":5.000,"arrival_rate":9.000"#, "backlog_growing"),
            (#""trend":"shrinking","ack_rate":1.000,"drain_ms":1000000"#, "backlog_slow"),
            (#""trend":"steady","ack_rate":1.000,"arrival_rate":1.000"#, "backlog_slow"),
            (#""trend":"growing","ack_rate":900.000,"arrival_rate":950.000"#, nil),
            (#""trend":"steady","ack_rate":0.100,"arrival_rate":33.000"#, nil),
            (#""trend":"shrinking","ack_rate":50.000,"drain_ms":20000"#, nil),
            (#""trend":"unknown","ack_rate":1.000"#, nil),
            (#""trend":"steady","ack_rate":0.000"#, nil),
        ] as [(String, String?)]
    )
    func `a backlog is judged by the consumer's activity`(activity: String, kind: String?) {
        let diagnosis = Diagnosis(snapshot([topic("orders")]), scan(consumer(activity)), .hidden)
        #expect(diagnosis.findings.first?.kind.rawValue == kind)
        #expect(diagnosis.status == (kind == nil ? "healthy" : "degraded"))
    }

    @Test func `the rates in a finding have the same unit`() {
        let activity = #""trend":"growing","ack_rate":3.000,"arrival_rate":13.000"#
        let diagnosis = Diagnosis(snapshot([topic("orders")]), scan(consumer(activity)), .hidden)
        let cause = diagnosis.findings.first?.text().cause ?? ""
        #expect(cause.hasSuffix("180 messages per minute. Publishers add 780 messages per minute."))
    }

    @Test func `paused, idle and abandoned consumers and MQTT sessions raise no alarm`() {
        let stuck = #""is_stuck":true"#
        let quiet = scan(
            consumer(stuck, #""paused":true"#),
            consumer(pending: 0, stuck),
            consumer(stuck, #""wiber_condition":"no_subscriber""#)
        )
        #expect(Diagnosis(snapshot([topic("orders")]), quiet, .hidden).findings.isEmpty)
        let sessions = scan(consumer(stuck), of: "$MQTT_msgs")
        #expect(Diagnosis(snapshot([topic("$MQTT_msgs")]), sessions, .hidden).findings.isEmpty)
    }

    @Test func `an older scan counts only for the visible topics that have a leader now`() {
        var consumers = scan(consumer(#""is_stuck":true"#))
        let text = Diagnosis(snapshot([topic("orders")]), consumers, .hidden).findings.first?.text()
        #expect(text?.cause == "It waits. Nobody pulls." && text?.remedy == "Start a client.")
        #expect(
            kinds(Diagnosis(snapshot([topic("orders", .leaderless)]), consumers, .hidden)) == [
                "critical topic_leaderless"
            ]
        )
        #expect(Diagnosis(snapshot([topic("blue/orders")]), consumers, .hidden).findings.isEmpty)
        consumers.isVisible = { _ in false }
        #expect(Diagnosis(snapshot([topic("orders")]), consumers, .hidden).findings.isEmpty)
    }

    @Test func `dead letters count while their topic has messages`() {
        let settings =
            #""wiber_dead_letters":{"copied":3},"config":{"metadata":{"wiber.dlq":"failed"}}"#
        let consumers = scan(consumer(pending: 0, "", settings))
        var state = snapshot([topic("orders"), topic("failed")])
        let finding = Diagnosis(state, consumers, .hidden).findings.first
        #expect(
            finding?.text().title == "3 dead letters wait in failed" && finding?.consumer == "c"
        )
        state.topics[1].messages = 0
        #expect(Diagnosis(state, consumers, .hidden).findings.isEmpty)
    }

    @Test func `a shared dead-letter topic blames only a consumer with a letter in it`() {
        let settings =
            #""wiber_dead_letters":{"copied":3},"config":{"metadata":{"wiber.dlq":"failed"}}"#
        var consumers = scan(consumer(pending: 0, "", settings))
        consumers.scan?.add([consumer(pending: 0, "", settings)], of: "returns")
        let state = snapshot([topic("orders"), topic("returns"), topic("failed")])
        func cause() -> String {
            Diagnosis(state, consumers, .hidden).findings.first?.text().cause ?? ""
        }
        #expect(cause().hasPrefix("Several consumers"))

        let headers =
            "NATS/1.0\r\n\(Header.deadTopic): returns\r\n\(Header.deadConsumer): c\r\n\r\n"
        consumers.scan?.addOldestLetter(in: "failed", headers: Array(headers.utf8))
        #expect(cause().hasPrefix("Consumer c of returns "))
        consumers.isVisible = { $0 == "orders" }
        #expect(cause().hasPrefix("Several consumers"))
    }

    @Test func `the user of an account sees the MQTT queues that it may list`() throws {
        let queue = try UsageReport.MQTTQueue(
            json: #"{"account":"blue","consumer":"session_1","owner":"-a b","messages":9,"#
                + #""bytes":900,"free_bytes":2000,"full":true}"#
        )
        var consumers = scan()
        let found = Diagnosis(snapshot(), consumers, .hidden, accountQueues: [queue]).findings
        let remedy: String = found.first?.entry(for: .global).remedy ?? ""
        #expect(remedy.contains("`wiber mqtt rm --account blue -- '-a b'`"))
        consumers.isVisible = { _ in false }
        #expect(Diagnosis(snapshot(), consumers, .hidden, accountQueues: [queue]).findings.isEmpty)
    }

    @Test func `disks, budgets, corruption, clocks and certificates are judged for each node`()
        throws
    {
        var state = snapshot()
        state.cluster.nodes[0].exhaustedBudgets = [
            BudgetSet(.diskSpace), BudgetSet(.diskReserve), BudgetSet(.ttlMemory),
        ]
        state.cluster.nodes[1].clock = .outlier
        state.cluster.nodes[2].certificate = (
            CertificateExpiry(seconds: 9 * 86_400, kind: .own, ports: []), .expiring
        )
        let reports: [String: UsageReport?] = [
            "n1": try usage("dedup_memory", percent: 99, cached: 99, impaired: 1),
            "n2": try usage("disk_reserve", percent: 98),
            "n3": try usage("client_memory", percent: 90),
        ]
        #expect(
            kinds(Diagnosis(state, scan(), .known(reports))) == [
                "critical disk_full", "critical corruption", "critical budget_exhausted",
                "warning clock_wrong",
                "warning disk_low", "notice budget_low", "notice certificate_expiring",
            ]
        )
        #expect(
            kinds(Diagnosis(snapshot(down: ["n1", "n2", "n3"]), scan(), .known(reports))).allSatisfy
            { $0 == "critical node_down" }
        )
    }

    @Test(arguments: [(100, [String]()), (1, ["warning budget_low"])])
    func `a full cache is no finding`(cached: Int, expected: [String]) throws {
        let report = try usage("subject_memory", percent: 100, cached: cached)
        #expect(kinds(Diagnosis(snapshot(), scan(), .known(["n1": report]))) == expected)
    }

    @Test func `a check that fails or is still running is a finding`() async {
        let topics = [topic("orders"), topic("blue/orders")]
        let scan = await ConsumerScan.run(topics.map { ($0.name, 1) }) { account, _, _ in
            account.isGlobal
                ? .message(Array(#"{"total":0,"consumers":[]}"#.utf8)) : .failed(.unknown, "")
        }
        let failed = Diagnosis(snapshot(topics), .init(scan: scan), .known(["n2": nil]))
        #expect(
            failed.findings.map { $0.text().title } == [
                "The consumers of blue/orders could not be checked",
                "The disk and the budgets of n2 could not be checked",
            ]
        )
        let running = Diagnosis(snapshot(topics), .init(), .pending)
        #expect(running.status == "degraded")
        #expect(running.report.checking)
    }

    @Test func `readers share one check, and do not wait for a slow one`() async {
        final class Runs: Sendable { let count = Atomic(0) }
        let (runs, gate, started) = (
            Runs(), AsyncStream<Void>.makeStream(), AsyncStream<Void>.makeStream()
        )
        let survey = Survey(patience: .zero) {
            runs.count.add(1, ordering: .relaxed)
            started.continuation.finish()
            for await _ in gate.stream {}
            return 7
        }
        for _ in 0..<20 { #expect(await survey.result() == nil) }
        for await _ in started.stream {}
        #expect(runs.count.load(ordering: .relaxed) == 1)
        gate.continuation.finish()
        var value: Int?
        while value == nil {
            value = await survey.result()?.value
            await Task.yield()
        }
        #expect(value == 7)
    }
}
