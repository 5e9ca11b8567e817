import Foundation
import Hummingbird
import Synchronization
import WiberAuth
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberOperations

/// The route that searches a topic's messages, one page at a time.
///
/// It is an in-process client of the node, so it reads exactly what `HISTORY` gives the user. The
/// node keeps nothing between pages, and a client stops a search by not asking for the next page.
struct SearchRoutes: Sendable {
    /// A page starts no further read after this time.
    private static let pageTime = Duration.milliseconds(400)

    private let host: ShardHost
    private let calls = CallLimit(4)
    private let budget = SearchBudget()
    private let signer = Signer()

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.messages.search) { call in
            let query = try SearchQuery(call.request.parameters)
            let (caller, tag) = (Caller.current, tag(of: call.request, topic: call.name))
            return try await host.withTopic(call.name) { json in
                try await calls.respond {
                    if query.cursor?.tag != tag {
                        caller.startsSearch.store(true, ordering: .relaxed)
                    }
                    var page = try await caller.withReader(of: host) {
                        try scan(query, topic: json, with: $0)
                    }
                    page.rest.tag = tag
                    return .json(Self.report(page).json)
                }
            }
        }
    }

    /// Identifies a search, so that a cursor cannot keep another search out of the audit log.
    private func tag(of request: Request, topic: String) -> String {
        let parameters = request.parameters.filter { !["cursor", "limit"].contains($0.name) }
        let caller = Caller.current
        let parts = [caller.user?.name.text ?? "", "\(caller.account)", topic]
        let all: [String] = parts + parameters.flatMap { [$0.name, $0.value] }
        return String(signer.tag(String(decoding: all.encodedJSON, as: UTF8.self)).prefix(32))
    }

    private func scan(
        _ query: SearchQuery,
        topic json: [UInt8],
        with reader: TopicClient
    ) throws -> SearchScan.Page {
        let topic = try TopicReport(json: json)
        let end = ContinuousClock.now + Self.pageTime
        let pages: HistoryReader.Pages = { from, limit in
            Thread.sleep(forTimeInterval: budget.delay() / .seconds(1))
            let start = ContinuousClock.now
            let read = reader.pages(of: topic.name) { budget.charge(bytes: $0, since: start) }
            return try read(from, limit)
        }
        return try SearchScan.page(of: query, first: topic.firstSequence, pages) { .now < end }
    }

    private static func report(_ page: SearchScan.Page) -> SearchPage {
        var report = SearchPage()
        report.matches = page.matches.map(summary)
        report.scannedMessages = page.messages
        report.scannedFrom = page.scanned.lowerBound
        report.scannedTo = page.scanned.upperBound - 1
        report.remaining = page.rest.count
        if page.rest.count > 0 { report.cursor = page.rest.description }
        return report
    }

    private static func summary(_ match: SearchScan.Match) -> SearchMatch {
        var summary = SearchMatch()
        summary.sequence = match.sequence
        summary.time = match.time
        summary.subject = match.subject
        summary.size = match.size
        summary.foundIn = match.excerpt.isInHeader ? .header : .payload
        summary.before = match.excerpt.before
        summary.match = match.excerpt.match
        summary.after = match.excerpt.after
        return summary
    }
}
