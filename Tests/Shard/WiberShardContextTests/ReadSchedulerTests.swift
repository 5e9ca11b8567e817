import Testing
import WiberBase

@testable import WiberShardContext

@Suite("Sharing the read threads")
struct ReadSchedulerTests {
    private let scheduler = ReadScheduler()
    private let other = AccountName(bytes: "B".utf8) ?? .global

    /// Adds reads, and returns the tokens of all reads that start.
    private func add(_ tokens: Range<UInt64>, group: UInt64, account: AccountName) -> [UInt64] {
        for token in tokens {
            // Any effect can stand for the read.
            let effect = ShardEffect.adminDone(token, .done)
            scheduler.add(effect, token: token, of: GroupID(group), in: account)
        }
        return started()
    }

    private func started() -> [UInt64] {
        var tokens: [UInt64] = []
        while case .adminDone(let token, _)? = scheduler.next() { tokens.append(token) }
        return tokens
    }

    @Test func `the reads of one topic overlap, and leave threads to other topics and accounts`() {
        #expect(add(0..<100, group: 1, account: .global) == Array(0..<12))
        #expect(add(100..<200, group: 2, account: .global) == [100, 101])
        #expect(add(200..<300, group: 3, account: other) == [200, 201])
    }

    @Test func `waiting reads take turns by account, and then by topic`() {
        _ = add(0..<100, group: 1, account: .global)
        _ = add(100..<200, group: 2, account: .global)
        _ = add(200..<300, group: 3, account: other)
        let next = (UInt64(0)..<8).flatMap { token in
            scheduler.didEnd(token)
            return started()
        }
        #expect(next.count == 8)
        #expect(next.count { $0 >= 200 } == 4)
        #expect(next.count { $0 < 100 } == 2)
    }
}
