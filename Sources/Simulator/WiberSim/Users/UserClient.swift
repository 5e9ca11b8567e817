import WiberAuth
import WiberBase

/// One connection of a stored user, which publishes to itself and to the watcher on its node.
final class UserClient {
    let password: PasswordRecord
    let machine: Machine
    let session: NATSSession
    /// The number of its own publishes that the client has received.
    private(set) var echoCount = 0

    private let checker: UserChecker
    private let subject: String
    private let epoch: Int

    /// Tries to connect, and sends a publish right behind the credentials.
    init(_ password: PasswordRecord, on machine: Machine, _ checker: UserChecker, _ world: World) {
        self.password = password
        self.machine = machine
        self.checker = checker
        epoch = machine.epoch
        let name = "u\(password.number)-\(world.now)"
        subject = "probe.\(machine.index).\(name)"
        session = NATSSession(name: name, user: password.user.text, seed: world.random.next())
        session.password = password.hash.revealed.text
        let isKnown = password.start <= checker.duty(of: machine)
        session.onUnauthorized = { [unowned self] in rejected(isKnown: isKnown, $0) }
        session.connect(world, to: machine.index)
        session.subscribe(subject, world) { [unowned self] in received($0, $1) }
        publish(world)
    }

    /// Connects a user of the configuration file, which receives the publishes on one node.
    ///
    /// It also sees those that the node accepts from a connection to which it no longer writes.
    static func watcher(on machine: Machine, _ checker: UserChecker, _ world: World) -> NATSSession
    {
        let session = StandbyDrill.session("watcher\(machine.index)", world.random.next())
        session.onUnauthorized = { world in
            let text = "\(machine.name) rejects a user of the configuration file"
            world.checker.require(false, UserChecker.check, text)
        }
        session.connect(world, to: machine.index)
        session.subscribe("probe.\(machine.index).*", world) { Self.report($0, to: checker, $1) }
        return session
    }

    func publish(_ world: World) {
        guard session.isOpen else { return }
        let number = checker.willPublish(with: password, to: machine, at: world.now)
        session.publish(subject, Array("\(number)".utf8), world)
    }

    private static func report(
        _ message: NATSSession.Message,
        to checker: UserChecker,
        _ world: World
    ) {
        guard let number = Int(String(decoding: message.payload, as: UTF8.self)) else { return }
        checker.didDeliver(number, world)
    }

    private func received(_ message: NATSSession.Message, _ world: World) {
        Self.report(message, to: checker, world)
        echoCount += 1
        guard echoCount == 1 else { return }
        world.statistics.features.users.admitted += 1
        if epoch == machine.epoch { checker.didServe(on: machine, at: world.now) }
        checker.didAdmit(password, on: machine, world)
    }

    private func rejected(isKnown: Bool, _ world: World) {
        if echoCount > 0 {
            world.statistics.features.users.revoked += 1
        } else {
            world.statistics.features.users.refused += 1
        }
        if isKnown || echoCount > 0 { checker.didReject(password, on: machine, world) }
    }
}
