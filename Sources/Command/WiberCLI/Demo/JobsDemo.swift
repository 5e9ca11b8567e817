import ArgumentParser
import WiberClient
import WiberNodeClient

/// The command `wiber demo jobs`.
struct JobsDemo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "jobs",
        abstract: "Run a job queue with delay, order by key and retries through a failover.",
        discussion: """
            Starts three nodes on free ports, and removes them and their data at the end. The \
            demo exits with status 1 if a job is lost, early or out of order.

            Examples:
              wiber demo jobs
            """
    )

    private static let (bill, ship, remind) = ("bill Alice", "ship to Alice", "remind Alice")
    private static let failing = "bill Bob"
    private static let failingID = "bill-7"

    func run() async throws {
        try DemoCommand.say("Starting three nodes.")
        try await DemoCommand.perform(settings: "topics: []") { cluster in
            let demo = DemoSession(cluster: cluster)
            try await demo.waitUntilHealthy(hasTopics: false)
            try await Self.fill(demo)
            try await Self.withWorkers(on: cluster.nodes[0]) { try await Self.start($0, demo) }
            let survivors = try await Self.killLeader(demo)
            try await Self.withWorkers(on: survivors[0]) { try await Self.finish($0, demo) }
        }
    }

    private static func fill(_ demo: DemoSession) async throws {
        try DemoCommand.say(
            """
            1. Create a queue whose key is the customer, and add three jobs.
            A job gets three attempts, and is then dead.
            """
        )
        try demo.wiber(
            "queue",
            "add",
            "jobs",
            "--key",
            "subject:2",
            "--ordered",
            "--attempts",
            "3",
            "--retry",
            "100ms..1s",
            "--ack-wait",
            "10s"
        )
        try demo.wiber("job", "add", "jobs", bill, "--key", "alice")
        try demo.wiber("job", "add", "jobs", ship, "--key", "alice")
        try demo.wiber("job", "add", "jobs", failing, "--key", "bob", "--id", failingID)
        try demo.wiber("job", "ls", "jobs")
        try await demo.waitUntilHealthy()
    }

    private static func start(_ workers: Consumer, _ demo: DemoSession) async throws {
        try DemoCommand.step(
            """
            2. Two workers take one job each. Alice's shipment waits until her bill is done,
               so the second worker gets Bob's job.
            """
        )
        guard let first = try await workers.next(within: .seconds(10)),
            let second = try await workers.next(within: .seconds(10)),
            [first.payload.text, second.payload.text] == [bill, failing]
        else { throw DemoSession.CheckFailure(expectation: "one job of each customer") }
        for job in [first, second] { try await work(on: job) }
    }

    private static func killLeader(_ demo: DemoSession) async throws -> [TemporaryCluster.Node] {
        let leader = try await demo.leader(of: "jobs", among: demo.cluster.nodes)
        try DemoCommand.step(
            "3. Add a reminder that is due in two seconds, and kill the queue's leader, \(leader.name)."
        )
        try demo.wiber(
            "job",
            "add",
            "jobs",
            remind,
            "--key",
            "alice",
            "--delay",
            "2s",
            expecting: "Delayed"
        )
        try demo.kill([leader])
        let survivors = demo.cluster.nodes.filter { $0.name != leader.name }
        let successor = try await demo.leader(of: "jobs", among: survivors)
        try DemoCommand.say("The two remaining nodes elected \(successor.name) as the leader.")
        return survivors
    }

    private static func finish(_ workers: Consumer, _ demo: DemoSession) async throws {
        try DemoCommand.step("4. The workers go on. Bob's job fails at every attempt.")
        let failed = try workers.topic.jetStream.queue("jobs").job(failingID, key: "bob")
        var done: [TopicMessage] = []
        try await demo.cluster.wait(for: "all jobs to end") { () async throws -> Bool? in
            if let job = try await workers.next(within: .milliseconds(500)) {
                try await work(on: job)
                if job.payload.text != failing { done.append(job) }
            }
            guard done.count >= 2 else { return nil }
            return try await failed.status().state == .dead ? true : nil
        }
        guard done.map(\.payload.text) == [ship, remind], let due = done[1].due, done[1].time >= due
        else {
            throw DemoSession.CheckFailure(expectation: "Alice's jobs in order, and none early")
        }
        try demo.wiber("job", "ls", "jobs", "--state", "dead")
        try DemoCommand.say(
            "Alice's jobs ran in order, and the reminder ran once it was due. Bob's job is dead."
        )
    }

    private static func work(on job: TopicMessage) async throws {
        let fails = job.payload.text == failing
        if fails { try await job.nak(confirmed: true) } else { try await job.ack(confirmed: true) }
        let outcome = fails ? "failed" : "done"
        try DemoCommand.say("  \(job.payload.text), attempt \(job.attempt): \(outcome)")
    }

    private static func withWorkers(
        on node: TemporaryCluster.Node,
        _ body: (Consumer) async throws -> Void
    ) async throws {
        let servers = try Servers(node.server)
        try await WiberClient.withCommandConnection(servers, name: "wiber demo") { client in
            try await body(try await client.jetStream.topic("jobs").consumer("workers"))
        }
    }
}
