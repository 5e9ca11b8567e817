import Hummingbird
import Synchronization
import Testing
import WiberManagementAPI

@testable import WiberHTTP

@Suite("The monitoring pages without a login")
struct PublicPageTests {
    private final class Overlap: Sendable {
        let counts = Mutex((now: 0, most: 0))

        func work() async {
            counts.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1)) }
            for _ in 0..<10 { await Task.yield() }
            counts.withLock { $0.now -= 1 }
        }
    }

    private let page = PublicPage(
        parameters: ["limit"],
        fields: PublicFields("a urls", ["rows": PublicFields("b"), "one": PublicFields("b")])
    )

    private func reduce(_ json: String) -> String? {
        page.reduce(Array(json.utf8)).map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func `an unlisted field is removed at every depth`() {
        let full = #"{"a":1,"b":2,"urls":["u"],"rows":[{"a":3,"b":4},5],"one":{"b":6,"c":7}}"#
        let part = #"{"a":1,"urls":["u"],"rows":[{"b":4}],"one":{"b":6},"wiber_public_view":true}"#
        #expect(reduce(full) == part)
        #expect(reduce("[1]") == nil)
    }

    @Test func `a listed field is removed if its value has another shape`() {
        let full = #"{"a":{"user":"u"},"urls":[{"user":"u"}],"one":"u"}"#
        #expect(reduce(full) == #"{"wiber_public_view":true}"#)
    }

    @Test func `only the pages of nats-server are public, and no private filter is`() {
        #expect(Set(PublicPage.all.keys) == Set(MonitoringRoutes.natsPaths.map { "GET " + $0 }))
        for name in ["user", "mqtt_client", "filter_subject", "test"] {
            #expect(PublicPage.serving("GET /connz", [(name: name, value: "x")]) == nil)
            #expect(PublicPage.serving("GET /connz", [(name: name, value: "")]) != nil)
        }
    }

    @Test func `an unlisted parameter does not reach the page`() async throws {
        let asked: PublicPage.Parameters = [("subs", "1"), ("limit", "2")]
        var seen: [String] = []
        _ = try await PublicMonitoring().respond(with: page, to: asked) { parameters in
            seen = parameters.map { $0.name }
            return Array("{}".utf8)
        }
        #expect(seen == ["limit"])
    }

    @Test func `requests take turns`() async throws {
        let (queue, overlap) = (PacedQueue(runningMax: 1, waitingMax: 8), Overlap())
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<4 { group.addTask { try await queue.run { await overlap.work() } } }
            try await group.waitForAll()
        }
        let most = overlap.counts.withLock { $0.most }
        #expect(most == 1)
    }

    @Test func `a request is refused if too many wait`() async {
        let queue = PacedQueue(runningMax: 1, waitingMax: 0)
        var failure: APIFailure?
        do {
            _ = try await queue.run { try await queue.run { 1 } }
        } catch {
            failure = error as? APIFailure
        }
        #expect(failure == PacedQueue.busy)
    }

    @Test func `responses that nobody reads are limited`() async {
        let monitoring = PublicMonitoring(unsentBytesMax: 100_000)
        let large = Array(#"{"a":"\#(String(repeating: "x", count: 70_000))"}"#.utf8)
        var unread: [Response] = []
        func ask() async -> Response? {
            try? await monitoring.respond(with: page, to: []) { _ in large }
        }
        for _ in 0..<2 { if let response = await ask() { unread.append(response) } }
        let count = unread.count
        #expect(count == 1)
        unread.removeAll()
        let isServed = await ask() != nil
        #expect(isServed)
    }
}
