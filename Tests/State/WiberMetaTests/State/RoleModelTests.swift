import Testing
import WiberBase
import WiberMeta

@Suite("Two roles with late and repeated messages")
struct RoleModelTests {
    /// Two accounts, each of which may at any time receive any earlier role of the other one.
    private struct Pair {
        /// All roles that each account has had, oldest first.
        var past = [[AccountRole(site: 1)], [AccountRole(site: 3)]]
        var random: RandomSource

        init(seed: UInt64) {
            random = RandomSource(seed: seed)
            react(1, to: self[0])
        }

        subscript(side: Int) -> AccountRole {
            get { past[side][past[side].count - 1] }
            set {
                guard newValue != self[side] else { return }
                var role = newValue
                role.version += 1
                past[side].append(role)
            }
        }

        var primaryCount: Int { (0...1).count { self[$0].state == .primary } }

        mutating func step(forces: Bool) {
            let side = Int(random.next() % 2)
            // The second account's first role is that of an unrelated cluster.
            let sent = past[1 - side].filter { $0.family == 1 }.suffix(1 << Int(random.next() % 5))
            switch random.next() % 8 {
            case 0: try? self[side].beginSwitchover()
            case 1: try? self[side].undoSwitchover()
            case 2 where forces && self[side].state != .primary:
                try? self[side].beginPromotion(isPlanned: false, isForced: true, at: .zero)
            case 3, 4: self[side].learn(of: sent[sent.startIndex])
            case 5: react(side, to: sent[sent.startIndex])
            default: finishTask(side)
            }
        }

        /// Delivers the current roles until all work is done.
        mutating func settle() {
            for turn in 0..<12 {
                let other = self[1 - turn % 2]
                self[turn % 2].learn(of: other)
                react(turn % 2, to: other)
                finishTask(turn % 2)
            }
        }

        /// Acts like the supervisor.
        mutating func react(_ side: Int, to other: AccountRole) {
            try? self[side].follow(other, on: "other", hasCopies: true)
            guard self[side].state == .switching, other.isClosed(for: self[side]) else { return }
            try? self[side].beginPromotion(isPlanned: true, isForced: false, at: .zero)
        }

        /// Acts like the meta leader.
        mutating func finishTask(_ side: Int) {
            if self[side].state == .promoting { self[side].finishPromotion(skipping: 0) }
            var other = self[1 - side]
            other.learn(of: self[side])
            if self[side].state == .cancelling, other == self[1 - side] {
                self[side].abandonSwitchover()
            }
        }
    }

    @Test func `switchovers and undos never open both accounts, and leave one open`() throws {
        var promotions: UInt64 = 0
        for seed in 1...100 as ClosedRange<UInt64> {
            var pair = Pair(seed: seed)
            for _ in 0..<200 {
                pair.step(forces: false)
                try #require(pair.primaryCount <= 1, "seed \(seed): \(pair.past)")
            }
            pair.settle()
            try #require(
                Set([pair[0].state, pair[1].state]) == [.primary, .standby],
                "seed \(seed): \(pair.past)"
            )
            promotions += pair[0].epoch
        }
        #expect(promotions > 20)
    }

    private func relative(site: UInt64, epoch: UInt64) -> AccountRole {
        var role = AccountRole(site: site)
        role.family = 1
        role.epoch = epoch
        return role
    }

    @Test func `a forged message cannot use up the epochs`() {
        var role = AccountRole(site: 1)
        role.learn(of: relative(site: 3, epoch: AccountRole.epochEnd - 1))
        #expect(role == AccountRole(site: 1))
    }

    @Test func `a closed account does not take an earlier primary for its successor`() {
        var role = relative(site: 3, epoch: 1)
        let successor = relative(site: 5, epoch: 2)
        role.learn(of: successor)
        #expect(role.isPartner(successor))
        #expect(!role.isPartner(AccountRole(site: 1)))
    }

    @Test func `forced promotions leave at most one primary once the messages arrive`() throws {
        for seed in 1...100 as ClosedRange<UInt64> {
            var pair = Pair(seed: seed)
            for _ in 0..<200 { pair.step(forces: true) }
            pair.settle()
            try #require(pair.primaryCount <= 1, "seed \(seed): \(pair.past)")
        }
    }
}
