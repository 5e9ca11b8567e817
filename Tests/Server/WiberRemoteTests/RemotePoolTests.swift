import Logging
import Testing
import WiberBase
import WiberPeerProtocol
import WiberShardContext

@testable import WiberConfig
@testable import WiberRemote

@Suite("The pool of remotes")
struct RemotePoolTests {
    @Test func `a remote is unknown to every account but its own, also after a reload`()
        async throws
    {
        let tenant = try #require(AccountName("tenant"))
        // The missing file makes each connection fail at once.
        var remote = RemoteSettings(
            name: "east",
            urls: ["127.0.0.1:1"],
            login: .nkey(path: "/missing")
        )
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let pool = RemotePool([remote], clientName: "test", logger: logger)
        let before = remote.route
        #expect(await problem(on: before, in: pool) == .denied)
        remote.account = tenant
        #expect(await problem(on: remote.route, in: pool) == .unknownRemote)
        #expect(!pool.reload([remote]).isEmpty && pool.reload([remote]).isEmpty)
        #expect(await problem(on: before, in: pool) == .unknownRemote)
        #expect(await problem(on: remote.route, in: pool) == .denied)
    }

    private func problem(on route: RemoteRoute, in pool: RemotePool) async -> OriginStatus.Problem?
    {
        let (events, sink) = AsyncStream<RemoteEvent>.makeStream()
        pool.perform(.open(route, replies: "_INBOX.a.*"), on: 1) { sink.yield($0) }
        defer { pool.perform(.close, on: 1) { _ in } }
        for await case .failed(_, let problem) in events { return problem }
        return nil
    }
}
