import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberSim

@Suite("The checks of stored users")
struct UserCheckTests {
    private let world = World(Settings(seed: 1, nodes: 3))
    private let checker = UserChecker()
    private let password: PasswordRecord

    init() {
        password = checker.newPassword(of: "ann")
        checker.stored(table(password), world)
    }

    private var hasFailed: Bool { world.checker.violation != nil }
    private var node: Machine { world.machines[0] }

    private func table(_ passwords: PasswordRecord...) -> StoredUsers {
        StoredUsers([StoredUser(name: "ann", credentials: .passwords(passwords.map(\.hash)))])
    }

    private func remove(confirmedBy machines: [Machine]) {
        let command = checker.willChange(from: [password.hash], to: [])
        checker.stored(StoredUsers(), world)
        checker.didAcknowledge(command, confirmedBy: machines, world)
    }

    private func publish(with other: PasswordRecord? = nil) {
        checker.didDeliver(checker.willPublish(with: other ?? password, to: node), world)
    }

    @Test(arguments: [0, 1])
    func `only a node that has confirmed a removal must refuse the user`(confirming: Int) {
        remove(confirmedBy: [world.machines[confirming]])
        publish()
        #expect(hasFailed == (confirming == 0))
    }

    @Test func `a publish that was sent before the confirmation may arrive after it`() {
        let number = checker.willPublish(with: password, to: node)
        remove(confirmedBy: [node])
        checker.didDeliver(number, world)
        #expect(!hasFailed)
    }

    @Test func `a node must know the removals before its start`() {
        node.epoch += 2
        remove(confirmedBy: [])
        publish()
        #expect(!hasFailed)
        node.epoch += 2
        publish()
        #expect(hasFailed)
    }

    @Test func `a confirmation covers the changes before its command was sent`() {
        let early = checker.willChange(from: [], to: [])
        remove(confirmedBy: [])
        checker.didAcknowledge(early, confirmedBy: [node], world)
        publish()
        #expect(!hasFailed)
        checker.didAcknowledge(checker.willChange(from: [], to: []), confirmedBy: [node], world)
        publish()
        #expect(hasFailed)
    }

    @Test(arguments: [true, false])
    func `a node that stays cut off passes only with its lease`(hasLease: Bool) {
        let second: UInt64 = 1_000_000_000
        var settings = Settings(drawing: 4, .users)
        if !hasLease { settings.limits.clients.userLease = nil }
        let cluster = World(settings)
        let cut = Fault(number: 0, kind: .isolate, at: 8 * second, length: 20 * second, seed: 1)
        cluster.begin(FaultPlan(faults: [cut]))
        _ = UserWorkload(in: cluster, SimulationOptions(.users))
        cluster.run(until: 25 * second)
        let text = cluster.checker.violation?.text ?? ""
        #expect(hasLease ? text.isEmpty : text.contains("a lease after its removal"), "\(text)")
    }

    @Test func `a retirement ends only the old password`() {
        let new = checker.newPassword(of: "ann")
        checker.stored(table(password, new), world)
        let command = checker.willChange(from: [password.hash, new.hash], to: [new.hash])
        checker.stored(table(new), world)
        checker.didAcknowledge(command, confirmedBy: [node], world)
        publish(with: new)
        checker.didReject(password, on: node, world)
        #expect(!hasFailed)
        checker.didReject(new, on: node, world)
        #expect(hasFailed)
    }

    @Test func `an acknowledged change must be committed`() {
        let command = checker.willChange(from: [password.hash], to: [])
        checker.didAcknowledge(command, confirmedBy: [], world)
        #expect(hasFailed)
    }

    @Test func `a user must not disappear without a command`() {
        checker.stored(StoredUsers(), world)
        #expect(hasFailed)
    }

    @Test func `a removed user must not return`() {
        remove(confirmedBy: [])
        checker.stored(table(password), world)
        #expect(hasFailed)
    }

    @Test func `a standby may lag, but must not bring a user back`() {
        remove(confirmedBy: [])
        checker.copied(table(password), world)
        checker.copied(StoredUsers(), world)
        #expect(!hasFailed)
        checker.copied(table(password), world)
        #expect(hasFailed)
    }

    @Test func `a standby must not drop a valid user`() {
        checker.copied(table(password), world)
        checker.copied(StoredUsers(), world)
        #expect(hasFailed)
    }
}
