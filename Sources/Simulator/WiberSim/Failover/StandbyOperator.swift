import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

/// Sends the requests of `wiber standby` to both clusters, without that command's own checks.
final class StandbyOperator {
    enum Command: CaseIterable {
        case start, delete, switchOver, undo, promote, force, replace, stop
    }

    private static let millisecond: UInt64 = 1_000_000
    private static let supervisor = TopicConfiguration.supervisorName

    private let checker: FailoverChecker
    private let link: WideLink
    private var random: RandomSource
    /// Whether the operator also promotes incomplete standbys, after which fewer checks apply.
    private let isReckless: Bool
    private let watchers: [NATSSession]
    private var commandCount = 0
    /// The last status that a supervisor has reported.
    private(set) var lastStatus = ""

    init(_ checker: FailoverChecker, _ link: WideLink, seed: UInt64) {
        self.checker = checker
        self.link = link
        random = RandomSource(seed: seed)
        isReckless = checker.east.world.settings.seed.isMultiple(of: 4)
        watchers = [
            StandbyDrill.session("status", random.next()),
            StandbyDrill.session("status", random.next()),
        ]
    }

    private var world: World { checker.east.world }

    /// The complete standby of the other cluster, if no change is in progress.
    var standby: FailoverSite? {
        checker.sites.first { site in
            let primary = checker.other(than: site).role
            return site.role.state == .standby && site.isStarted && site.isComplete
                && primary.state == .primary && site.role.followed == primary.identity
        }
    }

    /// Asks the supervisors for their lag.
    func watch() {
        for (site, session) in zip(checker.sites, watchers) where site.isStarted {
            if !session.isOpen { session.connect(site.world) }
            session.request("$JS.API.STREAM.INFO.\(Self.supervisor)", [], site.world) {
                [unowned self, asked = world.now, generation = site.generation] reply, _ in
                guard let status = try? StandbyStatus.field.decode(reply.payload) else { return }
                let behind = status.topics.map { " (\($0.name): \($0.problem))" }.joined()
                lastStatus =
                    "the primary of \(site.name): \(status.primary) \(status.problem)\(behind)"
                guard let lag = status.lag, site.generation == generation, site.role.isFollowing
                else { return }
                site.didReport(lag: lag, asked: asked)
            }
        }
    }

    // MARK: Decisions

    /// Starts a failover, continues one, or runs any command on any cluster.
    func actCarelessly() {
        let hasBegun = isReckless || !checker.west.topics.isEmpty
        if hasBegun, random.chance(perMille: 300), let command = random.pick(Command.allCases),
            let site = random.pick(checker.sites)
        {
            return fumble(command, at: site)
        }
        guard let standby else { return actCarefully(undoes: random.chance(perMille: 50)) }
        switch random.draw(0...9) {
        case 0...2: fumble(.switchOver, at: standby)
        case 3...5:
            send(.switchOver, to: standby)
            later(0...150, .undo, standby)
        case 6: fumble(.force, at: standby)
        default:
            link.interrupt(.cut, for: random.draw(300...2_000) * Self.millisecond)
            later(0...300, random.chance(perMille: 500) ? .force : .promote, standby)
        }
    }

    /// Takes the next step towards one primary with one standby.
    func actCarefully(undoes: Bool) {
        for site in checker.sites {
            switch site.role.state {
            case .switching: return undoes ? send(.undo, to: site) : ()
            case .cancelling, .promoting: return
            case .primary, .closed, .standby: break
            }
        }
        let fittest =
            Self.rank(checker.west) > Self.rank(checker.east) ? checker.west : checker.east
        let winner =
            checker.sites.first { $0.role.outranks(checker.other(than: $0).role) } ?? fittest
        let loser = checker.other(than: winner)
        guard winner.role.state == .primary else { return send(.force, to: winner) }
        if winner.isStarted { send(.delete, to: winner) }
        // After a switchover, the old primary must follow without a command.
        let followsAlone =
            loser.role.state == .closed && (loser.role.hasTask || winner.role.owesNotice)
        if !loser.isStarted, !followsAlone { send(.start, to: loser) }
        var role = loser.role
        let hasCopies = loser.topics.values.contains { $0.configuration.history != nil }
        do {
            try role.follow(winner.role, on: FailoverDrill.remote.name, hasCopies: hasCopies)
            if checker.isMixed, role.replacer != winner.role.identity { send(.replace, to: loser) }
        } catch {
            send(error == .replaced ? .force : .replace, to: loser)
        }
    }

    private static func rank(_ site: FailoverSite) -> (Int, Int) {
        (site.role.state == .primary ? 2 : site.role.state == .closed ? 1 : 0, site.topics.count)
    }

    // MARK: Commands

    /// Runs a command, and sometimes interrupts or repeats it.
    private func fumble(_ command: Command, at site: FailoverSite) {
        let isIncomplete = site.role.isFollowing && !site.isComplete
        if command == .promote || command == .force, isIncomplete, !isReckless { return }
        send(command, to: site, waiting: random.chance(perMille: 200) ? random.draw(0...20) : 2_000)
        if random.chance(perMille: 200) { later(0...1_500, command, site) }
    }

    private func later(
        _ milliseconds: ClosedRange<UInt64>,
        _ command: Command,
        _ site: FailoverSite
    ) {
        world.after(random.draw(milliseconds) * Self.millisecond) { [self] world in
            if !world.areFaultsOver { fumble(command, at: site) }
        }
    }

    /// Sends a command on a new connection, so that it can overtake an earlier one.
    func send(_ command: Command, to site: FailoverSite, waiting milliseconds: UInt64 = 2_000) {
        commandCount += 1
        if command == .force { site.wasForced = true }
        checker.note("gets `\(command)`", at: site)
        let session = StandbyDrill.session("operator\(commandCount)", random.next())
        let (endpoint, payload) = request(for: command, site)
        session.connect(site.world)
        session.request("$JS.API.\(endpoint)", payload, site.world) { [checker] reply, _ in
            guard let error = APIError(response: reply.payload) else { return }
            checker.note("refuses `\(command)`: \(error.text.prefix(80))", at: site)
        }
        site.world.after(milliseconds * Self.millisecond) { session.disconnect($0) }
    }

    private func request(for command: Command, _ site: FailoverSite) -> (String, [UInt8]) {
        var change = RoleRequest(.promote)
        switch command {
        case .start:
            let settings = RoleRequest.supervisorSettings(following: FailoverDrill.remote.name)
            return ("STREAM.CREATE.\(Self.supervisor)", settings)
        case .delete: return ("STREAM.DELETE.\(Self.supervisor)", [])
        case .switchOver: change.action = .switchOver
        case .undo: change.action = .undo
        case .promote: break
        case .force: change.isForced = true
        case .stop: change.action = .stop
        case .replace:
            change.action = .replace
            change.identity = checker.other(than: site).role.identity
        }
        return ("STANDBY.CHANGE", RoleRequest.table.encode(change))
    }
}
