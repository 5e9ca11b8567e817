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
        #expect(await isKnown(to: .global, in: pool))
        #expect(await !isKnown(to: tenant, in: pool))
        remote.account = tenant
        #expect(pool.reload([remote]))
        #expect(await !isKnown(to: .global, in: pool))
        #expect(await isKnown(to: tenant, in: pool))
    }

    private func isKnown(to account: AccountName, in pool: RemotePool) async -> Bool {
        let request = OriginRequest(request: 1, origin: .meta, copy: .meta, key: 0)
        var read = RemoteRead(remote: "east", stream: "S", request: request)
        read.account = account
        let answer = await withCheckedContinuation { continuation in
            pool.read(read) { continuation.resume(returning: $0) }
        }
        return answer.reply.problem != .unknownRemote
    }
}
