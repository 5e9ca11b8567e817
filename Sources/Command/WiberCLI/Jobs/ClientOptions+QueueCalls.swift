import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension ClientOptions {
    /// Returns a topic's report, for the details that the JetStream API lacks.
    ///
    /// A failure yields `nil`, because a user may lack the permission for these details.
    func topicReport(named name: String) -> TopicReport? {
        try? TopicReport(json: TopicClient(servers: server).topicJSON(name))
    }

    /// Returns the queues that have this one as their `dead_queue`, as far as the user can see them.
    func sources(of queue: String) -> [String] {
        guard topicReport(named: queue)?.mayMoveJobs == true,
            let topics = try? [TopicReport](json: TopicClient(servers: server).topicsJSON())
        else { return [] }
        return topics.filter { $0.queue?.deadQueue == queue }.map(\.name)
    }

    /// Returns a further sentence about a job that its queue does not know, if it may have moved.
    func whereabouts(of job: JobStatus, in queue: String) -> String {
        guard job.state == .unknown, let name = topicReport(named: queue)?.queue?.deadQueue
        else { return "" }
        return " If it has died, look for it in the dead-letter queue \(name)."
    }

    /// Changes many jobs, and prints the sums as JSON or as the lines from `describe`.
    func change(
        _ jobs: JobSelection,
        with endpoint: Endpoint,
        describe: (JobChanges) -> String
    ) async throws {
        try await guarded {
            let total: JobChanges = try await connected(as: "job") { server in
                try await jobs.change(with: endpoint) { try await $0.send(with: server) }
            }
            switch output {
            case .text:
                for line in describe(total).split(separator: "\n") {
                    Terminal.say(Terminal.safe(String(line)))
                }
            case .json:
                Terminal.say(String(decoding: JobChanges.table.encode(total), as: UTF8.self))
            }
        }
    }

    /// Sends a request about a queue, and prints the response as JSON or with `print`.
    ///
    /// `check` can turn a response into the command's failure.
    func show<Reply>(
        _ makeCall: @autoclosure () throws -> QueueCall<Reply>,
        check: (Reply) throws -> Void = { _ in },
        print: (Reply) -> Void
    ) async throws {
        try await guarded {
            let call = try makeCall()
            let reply = try await connected(as: "queue") { try await call.send(with: $0) }
            try check(reply)
            switch output {
            case .json: Terminal.say(String(decoding: call.table.encode(reply), as: UTF8.self))
            case .text: print(reply)
            }
        }
    }
}
