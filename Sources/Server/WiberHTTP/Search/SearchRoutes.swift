import Foundation
import Hummingbird
import Synchronization
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberNIO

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

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/search") { request, context in
            let query: SearchQuery
            do throws(SearchQuery.Invalid) {
                query = try SearchQuery(request.parameters)
            } catch {
                return Response.error(.badRequest, error.description)
            }
            let (caller, tag) = (Caller.current, tag(of: request, topic: context.name))
            return try await host.withTopic(context.name) { json in
                await calls.respond {
                    if query.cursor?.tag != tag {
                        caller.startsSearch.store(true, ordering: .relaxed)
                    }
                    return await TopicDataRoutes.attempt {
                        var page = try await caller.withReader(of: host) {
                            try scan(query, topic: json, with: $0)
                        }
                        page.rest.tag = tag
                        return Self.fields(of: page)
                    }
                }
            }
        }
    }

    /// Identifies a search, so that a cursor cannot keep another search out of the audit log.
    private func tag(of request: Request, topic: String) -> String {
        let parameters = request.parameters.filter { !["cursor", "limit"].contains($0.name) }
        let caller = Caller.current
        let parts = [caller.user?.name.text ?? "", "\(caller.account)", topic]
        return String(
            signer.tag(encodeJSON(parts + parameters.flatMap { [$0.name, $0.value] })).prefix(32)
        )
    }

    private func scan(
        _ query: SearchQuery,
        topic json: [UInt8],
        with reader: TopicClient
    ) throws -> SearchScan.Page {
        let topic = try TopicReport(json: String(decoding: json, as: UTF8.self))
        let end = ContinuousClock.now + Self.pageTime
        let pages: HistoryReader.Pages = { from, limit in
            Thread.sleep(forTimeInterval: budget.delay() / .seconds(1))
            let start = ContinuousClock.now
            let read = reader.pages(of: topic.name) { budget.charge(bytes: $0, since: start) }
            return try read(from, limit)
        }
        return try SearchScan.page(of: query, first: topic.firstSequence, pages) { .now < end }
    }

    private static func fields(of page: SearchScan.Page) -> [String: Any] {
        var fields: [String: Any] = [
            "matches": page.matches.map(Self.summary), "scanned_messages": page.messages,
            "scanned_from": page.scanned.lowerBound, "scanned_to": page.scanned.upperBound - 1,
            "remaining": page.rest.count,
        ]
        if page.rest.count > 0 { fields["cursor"] = page.rest.description }
        return fields
    }

    private static func summary(_ match: SearchScan.Match) -> [String: Any] {
        [
            "sequence": match.sequence, "time": match.time, "subject": match.subject,
            "size": match.size, "found_in": match.excerpt.isInHeader ? "header" : "payload",
            "before": match.excerpt.before, "match": match.excerpt.match,
            "after": match.excerpt.after,
        ]
    }
}
