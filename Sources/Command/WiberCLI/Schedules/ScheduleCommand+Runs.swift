import ArgumentParser
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The commands about the runs of one schedule.
extension ScheduleCommand {
    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a schedule, and the outcomes of its last runs.",
            discussion: """
                A run is `unknown` if it has left the queue without a record, for example for a \
                dead-letter queue. `wiber job info` shows the error of a run that is dead or retrying.

                Examples:
                  wiber schedule info mail nightly
                """
        )

        @OptionGroup var schedule: ScheduleName
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard ScheduleRequest.isValid(name: schedule.name) else {
                throw ValidationError(ScheduleRequest.nameRule)
            }
        }

        func run() async throws {
            try await client.guarded {
                let (queue, name): (String, String) = (schedule.queue, schedule.name)
                let found: [ScheduleInfo] = try await client.connected(as: "schedule") {
                    try await ScheduleInfo.list(in: queue, around: name, with: $0)
                }
                guard let info = found.first(where: { $0.name == name }) else {
                    throw ClientError.failed(.notFound, "Queue \(queue) has no schedule '\(name)'.")
                }
                guard client.output == .text else { return Terminal.say(info.jsonText) }
                let lines: [String] = DetailSection.lines("Schedule \(name)", Self.rows(of: info))
                Terminal.say(lines.joined(separator: "\n") + "\n")
                guard !info.lastRuns.isEmpty else {
                    return Terminal.say("The queue has no record of a run.")
                }
                JobText.table(ofFinished: info.lastRuns, showsCreation: true).print()
            }
        }

        private static func rows(of info: ScheduleInfo) -> [DetailSection.Row] {
            let settings: ScheduleRequest = info.settings
            return [
                ("Cron", JobText.given(settings.cron)),
                ("Zone", JobText.given(settings.zone) ?? "UTC"),
                ("Subject", JobText.given(settings.subject)),
                ("Payload", JobText.given(settings.payload)),
                ("After an outage", JobText.given(settings.missed) ?? "once"),
                ("Overlap", JobText.given(settings.overlap) ?? "allow"),
                ("Last run", info.newestRun.map(JobText.exact)),
                ("Next run", info.nextRun.map(JobText.exact) ?? "paused"),
                ("Missed runs", count(info.missedRuns, last: info.lastMissed)),
                ("Skipped runs", count(info.skippedRuns, last: info.lastSkipped)),
            ]
        }

        private static func count(_ runs: UInt64, last: Timestamp?) -> String {
            Units.count(runs) + (last.map { ", last at \(JobText.exact($0))" } ?? "")
        }
    }

    struct Run: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "run",
            abstract: "Add a schedule's job now.",
            discussion: """
                This also works while the schedule is paused, and does not move its next run. A \
                schedule that skips overlapping runs refuses while an earlier run is unfinished.

                Examples:
                  wiber schedule run mail nightly
                """
        )

        @OptionGroup var schedule: ScheduleName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let (queue, name): (String, String) = (schedule.queue, schedule.name)
                let call = try QueueCall<JobStatus>.run(ofSchedule: name, in: queue)
                let job: JobStatus = try await client.connected(as: "schedule") {
                    try await call.send(with: $0)
                }
                guard client.output == .text else {
                    return Terminal.say(
                        String(decoding: JobStatus.table.encode(job), as: UTF8.self)
                    )
                }
                let added = JobCommand.Name(queue: queue, id: job.id, key: JobText.given(job.key))
                Terminal.say(Terminal.safe("Schedule \(name) has added \(added.text)."))
            }
        }
    }
}
