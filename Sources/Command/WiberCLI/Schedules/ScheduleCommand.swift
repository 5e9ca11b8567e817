import ArgumentParser
import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI
import WiberOperations
import WiberTerminal

/// The command `wiber schedule`.
struct ScheduleCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "schedule",
        abstract: "Add jobs to a queue at recurring times.",
        discussion: """
            A schedule has a name, and adds one job for each of its times. Workers and purges \
            cannot delete it, and a failover does not repeat a run.

            Examples:
              wiber schedule add mail nightly --cron "0 3 * * *" --subject mail.acme.report
              wiber schedule ls mail
              wiber schedule info mail nightly
            """,
        subcommands: [
            Add.self, List.self, Info.self, Run.self, Pause.self, Resume.self, Delete.self,
        ]
    )

    struct Add: AsyncParsableCommand {
        enum Missed: String, ExpressibleByArgument, CaseIterable { case once, skip }
        enum Overlap: String, ExpressibleByArgument, CaseIterable { case allow, skip }

        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a schedule, or replace its settings.",
            discussion: """
                The five cron fields are the minute, the hour, the day, the month and the weekday. \
                Running the same command again changes nothing, and a paused schedule stays paused.

                Examples:
                  wiber schedule add mail nightly --cron "0 3 * * *" --subject mail.acme.report
                  wiber schedule add mail news --cron @weekly --zone Asia/Tokyo --subject mail.all
                  wiber schedule add mail poll --cron "@every 90s" --subject mail.poll --payload new
                """,
            aliases: ["create"]
        )

        @OptionGroup var schedule: ScheduleName
        @Option(help: "Five cron fields, a word such as @daily, or @every with a duration.")
        var cron: String
        @Option(help: "The IANA time zone of the cron fields.") var zone = "UTC"
        @Option(help: "The subject of each job.") var subject: String
        @Option(help: "The body of each job.") var payload: String?
        @Option(help: "After an outage, run once, or skip a run that is over a minute late.")
        var missed = Missed.once
        @Option(help: "While an earlier run is unfinished, add the next one anyway, or skip it.")
        var overlap = Overlap.allow
        @OptionGroup var client: ClientOptions

        func run() async throws {
            var settings = ScheduleRequest()
            settings.cron = cron
            settings.zone = zone
            settings.subject = subject
            settings.payload = payload ?? ""
            settings.missed = missed.rawValue
            settings.overlap = overlap.rawValue
            try await schedule.send(.scheduleCreate, settings, with: client, saying: "Saved")
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List a queue's schedules, with their last and next runs in UTC.",
            discussion: """
                OUTCOME is the state of the newest run, which `wiber schedule run` may have added.

                Examples:
                  wiber schedule ls mail
                  wiber schedule ls mail --json
                """,
            aliases: ["list"]
        )

        @Argument(help: "The queue.") var queue: String
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let all: [ScheduleInfo] = try await client.connected(as: "schedule") {
                    try await ScheduleInfo.list(in: queue, with: $0)
                }
                guard client.output == .text else {
                    return Terminal.say("[\(all.map(\.jsonText).joined(separator: ","))]")
                }
                Listing(
                    columns: [
                        .label, .text, .text, .text, .label, .label, .label, .number, .number,
                    ],
                    heading: [
                        "NAME", "CRON", "ZONE", "SUBJECT", "LAST RUN", "OUTCOME", "NEXT RUN",
                        "MISSED",
                        "SKIPPED",
                    ],
                    whenEmpty: "Queue \(queue) has no schedules."
                )
                .print(all.map(Self.row), json: [], as: .text)
            }
        }

        private static func row(_ info: ScheduleInfo) -> [String] {
            let zone = info.settings.zone.isEmpty ? "UTC" : info.settings.zone
            let texts: [String] = [
                info.name, info.settings.cron, zone, info.settings.subject,
                info.newestRun?.apiText ?? "never", info.lastRuns.first?.state.rawValue ?? "-",
                info.nextRun?.apiText ?? "paused",
                "\(info.missedRuns)", "\(info.skippedRuns)",
            ]
            return texts.map { Terminal.safe($0) }
        }
    }

    struct Pause: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "pause",
            abstract: "Stop a schedule from adding jobs.",
            discussion: """
                Examples:
                  wiber schedule pause mail nightly
                """
        )

        @OptionGroup var schedule: ScheduleName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await schedule.send(.schedulePause, with: client, saying: "Paused")
        }
    }

    struct Resume: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resume",
            abstract: "Continue a paused schedule.",
            discussion: """
                The times during the pause do not run, and do not count as missed.

                Examples:
                  wiber schedule resume mail nightly
                """
        )

        @OptionGroup var schedule: ScheduleName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await schedule.send(.scheduleResume, with: client, saying: "Resumed")
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Delete a schedule.",
            discussion: """
                The jobs that it has added stay in the queue.

                Examples:
                  wiber schedule rm mail nightly
                """,
            aliases: ["delete", "del"]
        )

        @OptionGroup var schedule: ScheduleName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await schedule.send(.scheduleDelete, with: client, saying: "Deleted")
        }
    }
}

/// The two arguments that name a schedule.
struct ScheduleName: ParsableArguments {
    @Argument(help: "The queue.") var queue: String
    @Argument(help: "The schedule's name.") var name: String

    /// Sends a change, and prints its result.
    fileprivate func send(
        _ endpoint: Endpoint,
        _ settings: ScheduleRequest? = nil,
        with client: ClientOptions,
        saying verb: String
    ) async throws {
        try await client.guarded {
            let call = try QueueCall<ScheduleInfo>.schedule(
                endpoint,
                name,
                in: queue,
                settings: settings
            )
            let info = try await client.connected(as: "schedule") { try await call.send(with: $0) }
            guard client.output == .text else { return Terminal.say(info.jsonText) }
            var text = "\(verb) schedule \(name) of queue \(queue)."
            if endpoint == .scheduleCreate || endpoint == .scheduleResume {
                text +=
                    info.nextRun.map { " Its next run is at \($0.apiText)." } ?? " It is paused."
            }
            Terminal.say(Terminal.safe(text))
        }
    }
}

extension ScheduleInfo {
    var jsonText: String { String(decoding: Self.table.encode(self), as: UTF8.self) }

    /// The time of the last run, whether it was planned or requested.
    var newestRun: Timestamp? {
        let added: Timestamp? = lastRuns.first?.created
        return added.map { Timestamp($0.rawValue - $0.rawValue % 1_000_000_000) } ?? lastRun
    }

    /// Reads the pages of a queue's schedules; with a `name`, only those that can have it.
    static func list(
        in queue: String,
        around name: String? = nil,
        with server: WiberClient
    ) async throws -> [ScheduleInfo] {
        var all: [ScheduleInfo] = []
        var position = String(name?.dropLast() ?? "")
        while true {
            let call = try QueueCall<SchedulePage>.schedules(after: position, in: queue)
            let page: SchedulePage = try await call.send(with: server)
            all += page.schedules
            guard page.next > position, name.map({ page.next < $0 }) ?? true else { return all }
            position = page.next
        }
    }
}
