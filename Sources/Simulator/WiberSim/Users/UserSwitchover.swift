import WiberAuth
import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

/// Switches over to the standby and back, while admins revoke users in both clusters.
///
/// Nodes crash, the link fails, and the operator sometimes undoes a switchover.
final class UserSwitchover {
    /// Runs the simulation until its argument finds no problem.
    typealias Wait = (() -> String?) -> Void

    private static let millisecond: UInt64 = 1_000_000
    private static let account = StandbyChecker.account

    private let world: World
    private let standby: UserStandby
    private let passwords: UserChecker
    private var random: RandomSource
    private var isRevoking = true

    init(from primary: World, to standby: UserStandby, _ checker: UserChecker) {
        world = primary
        self.standby = standby
        passwords = checker
        random = RandomSource(seed: primary.random.next())
    }

    private var clusters: [World] { [world, standby.cluster] }

    func run(_ wait: Wait) {
        let admin = UserAdmin(passwords, seed: random.next())
        let fleet = (0..<100).map { admin.addition(of: "device\($0)") }
        wait {
            guard world.checker.metadata.current.users["device0"] == nil else {
                return standby.difference(from: world)
            }
            if let machine = pickMachine(in: world) { admin.send(fleet, to: machine, world) }
            return "the primary cannot add a fleet"
        }
        let checker = RevocationChecker(world.checker.metadata.current.users)
        passwords.revocations = checker
        keepRevoking(checker)
        switchOver(from: world, to: standby.cluster, wait)
        switchOver(from: standby.cluster, to: world, wait)
        isRevoking = false
        wait { standby.difference(from: world) }
    }

    private func role(of cluster: World) -> AccountRole {
        cluster.checker.metadata.current.role(of: Self.account)
    }

    private func pickMachine(in cluster: World) -> Machine? {
        random.pick(cluster.members.filter { $0.isUp && !$0.isPaused })
    }

    private func switchOver(from old: World, to new: World, _ wait: Wait) {
        world.after(random.draw(0...1_500) * Self.millisecond) { [self] _ in disturb(new) }
        wait {
            let (former, next) = (role(of: old), role(of: new))
            if next.state == .standby { send(.switchOver, to: new) }
            let isDone = next.state == .primary && !next.owesNotice && former.state == .standby
            return isDone ? nil : "a switchover stays at \(former.state) and \(next.state)"
        }
        world.statistics.features.users.switchovers += 1
    }

    private func disturb(_ successor: World) {
        guard isRevoking else { return }
        switch random.draw(0...3) {
        case 0: send(.undo, to: successor)
        case 1: standby.link.interrupt(.cut, for: random.draw(1...1_000) * Self.millisecond)
        case 2:
            guard let cluster = random.pick(clusters), let machine = pickMachine(in: cluster)
            else { return }
            cluster.kill(machine.index)
        default: break
        }
    }

    private func send(_ action: RoleRequest.Action, to cluster: World) {
        guard let machine = pickMachine(in: cluster) else { return }
        let payload = RoleRequest.table.encode(RoleRequest(action))
        let command = AdminCommand.jetStream(subject: "STANDBY.CHANGE", payload: payload)
        cluster.ask(machine.index, command, in: Self.account) { _, _ in }
    }

    private func keepRevoking(_ checker: RevocationChecker) {
        world.after(random.draw(10...150) * Self.millisecond) { [self] _ in
            guard isRevoking else { return }
            for cluster in clusters { revoke(in: cluster, checker) }
            keepRevoking(checker)
        }
    }

    /// Removes a user or replaces its password, on the basis of one node's table.
    private func revoke(in cluster: World, _ checker: RevocationChecker) {
        guard let machine = pickMachine(in: cluster),
            let old = random.pick(machine.storedUsers.page(limit: .max))
        else { return }
        var new = old
        new.credentials = .passwords([passwords.newPassword(of: old.name).hash])
        let removal = UserChange.remove(old.name, revision: UserChange.anyRevision)
        let change = random.chance(perMille: 500) ? removal : .replace(new)
        if change == removal { checker.willRemove(old.name) }
        cluster.ask(machine.index, .changeUsers([change]), in: Self.account) { [self] _, outcome in
            let facts = [("revokes", old.name.text), ("reply", "\(outcome)")]
            cluster.trace.record("user", node: machine.name, facts, world.now)
            switch outcome {
            case .done, .unconfirmed:
                world.statistics.features.users.confirmedInSwitchover += 1
                checker.didConfirm(change, of: old)
                for each in clusters { checker.check(each.checker.metadata.current, in: each) }
            case .failed, .block, .elsewhere, .message, .doneWithWarning:
                world.statistics.features.users.refusedInSwitchover += 1
            }
        }
    }
}
