import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension TopicCommand {
    struct Search: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "search",
            abstract: "Find the messages that contain a text.",
            discussion: """
                Searches the payloads and the headers, also of archived messages. Each line has \
                the sequence, time (UTC) and subject of a message, and the text around the match. \
                A terminal shows the progress. Press Ctrl-C to stop.

                Examples:
                  wiber topic search orders 'order-1042'
                  wiber topic search orders timeout --since 1h --subject 'orders.eu.*'
                  wiber topic search orders 'Trace-Id: 4bf9' --in headers --newest-first --limit 1
                  wiber topic search orders refund --all --json
                """
        )

        enum Scope: String, ExpressibleByArgument, CaseIterable { case all, payload, headers }

        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "The text to find. It is not a pattern.") var text: String
        @Option(
            name: .customLong("in"),
            help: ArgumentHelp("Search only this part.", valueName: "part")
        )
        var scope = Scope.all
        @Flag(help: "Distinguish upper and lower case.") var matchCase = false
        @Option(
            help: ArgumentHelp(
                "Search only messages with this subject. Wildcards are allowed.",
                valueName: "filter"
            ),
            transform: ReadOptions.filter
        )
        var subject: SubjectFilter?
        @Option(help: ArgumentHelp("The lowest sequence to search.", valueName: "sequence"))
        var from: UInt64?
        @Option(help: ArgumentHelp("The highest sequence to search.", valueName: "sequence"))
        var to: UInt64?
        @Option(
            help: ArgumentHelp(
                "Search from this age (30s, 1h, 7d) or time (2026-11-23T08:00:00Z).",
                valueName: "age-or-time"
            ),
            transform: ReadOptions.time
        )
        var since: Timestamp?
        @Option(
            help: ArgumentHelp("Search only before this age or time.", valueName: "age-or-time"),
            transform: ReadOptions.time
        )
        var until: Timestamp?
        @Flag(help: "Search from the newest message to the oldest.") var newestFirst = false
        @Option(help: ArgumentHelp("Stop after this many matches. (default: 100)", valueName: "n"))
        var limit: Int?
        @Flag(help: "Show all matches.") var all = false
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard (1...1_024).contains(text.utf8.count) else {
                throw ValidationError("The text must have 1 to 1,024 bytes.")
            }
            guard limit ?? 1 >= 1 else { throw ValidationError("--limit must be at least 1.") }
            guard limit == nil || !all else {
                throw ValidationError("Use either --limit or --all, not both.")
            }
        }

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let most = all ? .max : limit ?? 100
                var page = try await read(api, cursor: nil, limit: most)
                let total = page.remaining &+ page.scannedTo &+ 1 &- page.scannedFrom
                var bar = ProgressBar(what: "sequences", goal: Int(clamping: total))
                defer { bar.finish() }
                var (found, searched) = (0, 0)
                while true {
                    if !page.matches.isEmpty { bar.finish() }
                    for match in page.matches { show(match) }
                    found += page.matches.count
                    searched &+= page.scannedMessages
                    guard let cursor = page.cursor, found < most else { break }
                    bar.show(Int(clamping: total &- page.remaining))
                    page = try await read(api, cursor: cursor, limit: most - found)
                }
                bar.finish()
                summarize(found: found, searched: searched, last: page)
            }
        }

        private func read(
            _ api: ManagementClient,
            cursor: String?,
            limit: Int
        ) async throws -> SearchPage {
            let query: [String: String?] = [
                "text": text, "in": scope.rawValue, "match_case": "\(matchCase)",
                "subject": subject?.description, "from": from?.description, "to": to?.description,
                "since": since?.rfc3339, "until": until?.rfc3339,
                "order": newestFirst ? "newest" : "oldest", "limit": "\(min(limit, 200))",
                "cursor": cursor,
            ]
            return try await api.call(
                API.messages.search,
                topic.text,
                query: query,
                retrying: .whileBusy
            ).value
        }

        private func show(_ match: SearchMatch) {
            guard client.output == .text else { return Terminal.printJSON(match) }
            let place = match.foundIn == .header ? "(header) " : ""
            let excerpt = Array((match.before + match.match + match.after).utf8)
            let start = Terminal.safe(
                "\(match.sequence)  \(match.time.prefix(23))Z  \(match.subject)"
            )
            Terminal.say("\(start)  \(place)\(MessageBuffer.oneLine(excerpt))")
        }

        private func summarize(found: Int, searched: Int, last page: SearchPage) {
            let matches = found == 1 ? "1 match" : "\(found) matches"
            let result = "Found \(matches) in \(Plural.of(searched, "message"))."
            guard page.cursor != nil else {
                if client.output == .text { Terminal.printError(result) }
                return
            }
            let option =
                newestFirst ? "--to \(page.scannedFrom &- 1)" : "--from \(page.scannedTo &+ 1)"
            Terminal.printError("\(result) Continue with \(option), or use --all.")
        }
    }
}
