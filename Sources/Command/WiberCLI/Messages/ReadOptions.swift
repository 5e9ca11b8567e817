import ArgumentParser
import Foundation
import WiberBase
import WiberClient
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The start position, filter and output options that `sub` and `history` share.
struct ReadOptions: ParsableArguments {
    /// The largest sequence that the text protocol accepts.
    private static let sequenceMax = UInt64(Int64.max) / 10

    @Option(help: ArgumentHelp("Start at this sequence.", valueName: "sequence"))
    var from: UInt64?
    @Option(
        help: ArgumentHelp(
            "Start at this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
            valueName: "age-or-time"
        ),
        transform: Self.time
    )
    var since: Timestamp?
    @Option(
        help: ArgumentHelp(
            "Show only messages with this subject. Wildcards are allowed.",
            valueName: "filter"
        ),
        transform: Self.filter
    )
    var subject: SubjectFilter?
    @Flag(name: [.short, .long], help: "Print only the payloads, each followed by a newline.")
    var raw = false
    @OptionGroup var client: ClientOptions

    var printer: MessagePrinter { MessagePrinter(client.output, isRaw: raw) }

    func validate() throws {
        guard from == nil || since == nil else {
            throw ValidationError("Use either --from or --since, not both.")
        }
        guard from ?? 0 <= Self.sequenceMax else {
            throw ValidationError("--from must be at most \(Self.sequenceMax).")
        }
        guard !raw || client.output == .text else {
            throw ValidationError("Use either --raw or --json, not both.")
        }
    }

    /// Whether to show a message of `topic`, which the user chose by a name or by a subject.
    func selection(_ argument: ProtocolToken, in topic: String) -> (StoredMessage) -> Bool {
        let implied = argument.text.hasSameBytes(as: topic) ? nil : SubjectFilter(argument.text)
        return SubjectFilter.selection([implied, subject].compactMap(\.self))
    }

    /// The first sequence to show, or `nil` if neither `--from` nor `--since` was given.
    func start(in reader: HistoryReader) throws -> UInt64? {
        try from ?? since.map(reader.sequence(since:))
    }

    static func time(_ text: String) throws -> Timestamp {
        if let time = Timestamp(rfc3339: text) { return time }
        guard let age = Quantities.nanoseconds(text) else {
            throw ValidationError("Use an age such as 1h, or a time such as 2026-11-23T08:00:00Z.")
        }
        let now = UInt64(max(0, Date().timeIntervalSince1970) * 1e9)
        return Timestamp(rawValue: now - min(now, age))
    }

    static func filter(_ text: String) throws -> SubjectFilter {
        guard let filter = SubjectFilter(text) else {
            throw ValidationError("Use tokens separated by dots, such as 'orders.*' or 'orders.>'.")
        }
        return filter
    }
}

extension ClientError {
    /// No topic has the name, or captures the subject, that the user gave.
    static func noTopic(_ argument: ProtocolToken) -> ClientError {
        let problem =
            argument.isSubject
            ? "No topic captures the subject '\(argument)'." : APIFailure.noTopic(argument).error
        return .failed(.noTopic, problem)
    }
}
