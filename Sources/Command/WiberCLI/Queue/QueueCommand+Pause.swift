import ArgumentParser
import WiberBase
import WiberJetStream
import WiberOperations
import WiberTerminal

extension QueueCommand {
    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Start no further jobs of a queue.",
            discussion: """
                Running jobs finish, and the queue still accepts new ones. To pause only one key, \
                use `wiber queue key pause`.

                Examples:
                  wiber queue pause mail
                  wiber queue pause mail 15m
                  wiber queue pause mail 2030-01-31T08:00:00Z
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @Argument(
            help: "How long to pause, or until when. (default: until resumed)",
            transform: ConsumerCommand.Pause.end
        )
        var until: Timestamp?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            let end = until ?? .endOfLongestPause
            try await client.pause(queue, until: end)
            client.report("Paused queue \(queue) \(ConsumerDetails.pause(until: end)).")
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "End a queue's pause.",
            discussion: """
                Keys that are paused stay paused.

                Examples:
                  wiber queue resume mail
                """
        )

        @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.pause(queue, until: nil)
            client.report("Resumed queue \(queue).")
        }
    }
}

extension ClientOptions {
    fileprivate func pause(_ queue: String, until end: Timestamp?) async throws {
        try await guarded {
            _ = try await connected(as: "queue") {
                try await QueueCall.pause(queue, until: end).send(with: $0)
            }
        }
    }
}
