import Testing
import WiberAuth
import WiberBase

@testable import WiberMeta

@Suite("Stored users in the metadata")
struct UserStateTests {
    /// A state whose user `ann` has revision 2.
    private func withAnn() -> MetaState {
        var state = MetaState.formed()
        _ = state.apply(.changeUsers(.of([.adding("ann")])), at: LogIndex(2))
        return state
    }

    @Test func `a batch with a failed condition changes nothing`() throws {
        var state = withAnn()
        var outdated = try #require(state.users["ann"])
        outdated.revision = 1
        let cases: [(UserChange, ErrorCode)] = [
            (.adding("ann", key: "other"), .exists), (.adding("eve", key: "ann"), .exists),
            (.adding("bob"), .exists), (.replace(outdated), .conflict),
            (.remove("ann", revision: 0), .conflict),
        ]
        for (change, code) in cases {
            let command = UserCommand.of([.adding("bob"), change])
            #expect(state.refusal(of: command, limits: AccountLimits())?.code == code)
            let changes = state.apply(.changeUsers(command), at: LogIndex(3))
            #expect(changes.isEmpty && state == withAnn())
        }
    }

    @Test func `a removal of any revision ignores edits, but spares a newer user`() throws {
        var state = withAnn()
        let ann = try #require(state.users["ann"])
        let removal = UserCommand.of([.remove("ann", revision: UserChange.anyRevision)], basis: 2)
        _ = state.apply(.changeUsers(.of([.replace(ann)])), at: LogIndex(3))
        #expect(state.users["ann"]?.revision == 3)
        _ = state.apply(.changeUsers(removal), at: LogIndex(4))
        #expect(state.users.isEmpty)
        _ = state.apply(.changeUsers(.of([.adding("ann")])), at: LogIndex(5))
        #expect(state.refusal(of: removal, limits: AccountLimits())?.code == .conflict)
    }

    @Test func `an account cannot change the user of another`() throws {
        var state = withAnn()
        var taken = try #require(state.users["ann"])
        taken.account = .system
        for change in [UserChange.replace(taken), .remove("ann", revision: 2)] {
            let command = UserCommand([change], in: .system, basis: .zero)
            _ = state.apply(.changeUsers(command), at: LogIndex(3))
            #expect(state == withAnn())
        }
    }

    @Test(arguments: [true, false])
    func `a limit refuses only growth`(isCount: Bool) throws {
        let state = withAnn()
        let ann = try #require(state.users["ann"])
        var limits = AccountLimits()
        if isCount { limits.users = 0 } else { limits.userBytes = 1 }
        #expect(state.refusal(of: .of([.adding("bob")]), limits: limits)?.code == .quota)
        #expect(state.refusal(of: .of([.replace(ann)]), limits: limits) == nil)
        #expect(state.refusal(of: .of([.remove("ann", revision: 2)]), limits: limits) == nil)
    }

    @Test func `full memory refuses users of any account, but no new key or removal`() throws {
        let state = withAnn()
        func code(_ change: UserChange, in account: AccountName = .global) -> ErrorCode? {
            let command = UserCommand([change], in: account, basis: .zero)
            let cause = state.refusal(of: command, limits: AccountLimits()) { _, all in
                all <= state.users.total.memoryBytes
            }
            return cause?.code
        }
        #expect(code(.adding("bob"), in: .system) == .quota)
        #expect(code(.remove("ann", revision: 2)) == nil)
        var ann = try #require(state.users["ann"])
        ann.credentials = .nkey("a longer key")
        #expect(code(.replace(ann)) == nil)
        ann.rules = UserRules(publish: UserRules.Lists(allow: ["orders"]))
        #expect(code(.replace(ann)) == .quota)
    }

    @Test func `a delayed addition is refused, also once the removal is forgotten`() {
        var removals = RecentRemovals(after: .zero)
        removals.note(.of([.remove("ann", revision: 0)]), at: LogIndex(5))
        #expect(removals.refusal(of: .of([.adding("ann")], basis: 5)) == nil)
        #expect(removals.refusal(of: .of([.adding("bob")], basis: 4)) == nil)
        for round in UInt64(6)...9 {
            #expect(removals.refusal(of: .of([.adding("ann")], basis: 4))?.code == .conflict)
            let many = (0..<RecentRemovals.countMax).map {
                UserChange.remove(ByteString("u\(round)-\($0)"), revision: 0)
            }
            removals.note(.of(many), at: LogIndex(round))
        }
        let foreign = UserCommand([.adding("bob")], in: .system, basis: LogIndex(4))
        #expect(removals.refusal(of: foreign) == nil)
    }

    @Test func `batches keep to the limits of a command`() {
        let small = (0..<300).map { UserChange.adding("u\($0)") }
        #expect(UserChange.batches(small).map(\.count) == [256, 44])
        #expect(UserCommand.of(small).problem?.code == .tooLong)
        let large = UserChange.adding("u", key: String(repeating: "k", count: 8_000))
        #expect(UserChange.batches(Array(repeating: large, count: 40)).map(\.count) == [30, 10])
    }
}

extension UserChange {
    static func adding(_ name: String, key: String? = nil) -> UserChange {
        .add(StoredUser(name: name, credentials: .nkey(key ?? name)))
    }
}

extension UserCommand {
    static func of(_ changes: [UserChange], basis: UInt64 = 0) -> UserCommand {
        UserCommand(changes, in: .global, basis: LogIndex(basis))
    }
}
