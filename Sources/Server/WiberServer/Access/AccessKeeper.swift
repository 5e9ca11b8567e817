import Dispatch
import Logging
import Synchronization
import WiberAuth
import WiberBase
import WiberNIO
import WiberNode
import WiberShardContext

/// Owns a node's policy, which has the users of its configuration or else the generated admin
/// (docs/design/security.md#the-generated-admin).
final class AccessKeeper: Sendable {
    /// The inputs of the policy in force.
    private struct Inputs {
        var file: AccessPolicy
        var access: DefaultAccess
    }

    /// The memory of ``step(on:)``.
    private struct Progress {
        var cluster: DefaultAccess.Cluster?
        var changed: Instant = SystemClock().time.now
        var proposed: Instant?
        var isSaved: Bool = true
        var hasFailedReset: Bool = false
    }

    private static let interval: Duration = .seconds(1)
    /// The interval while the node is not ready for lack of the admin, or spreads a reset.
    private static let shortInterval: Duration = .milliseconds(50)

    private let files: AccessFiles
    private let allowsAnonymous: Bool
    private let logger: Logger
    private let inputs: Mutex<Inputs>
    private let progress = Mutex(Progress())
    /// A hung disk must not block a thread that tasks need.
    private let queue = DispatchQueue(label: "wiber.access")

    /// Reads and updates the files, which blocks and must precede the opening of the log.
    ///
    /// - Throws: ``AdminLockout``, or the disk's error if a new directory cannot be marked or a
    ///   reset cannot resume.
    init(
        _ files: AccessFiles,
        policy file: AccessPolicy,
        isExposed: Bool,
        allowsAnonymous: Bool,
        isAlone: Bool,
        logger: Logger
    ) throws {
        if files.hasLogin, let lockout = AdminLockout(under: file, adminPath: files.adminPath) {
            throw lockout
        }
        self.files = files
        self.allowsAnonymous = allowsAnonymous
        self.logger = logger
        var access: DefaultAccess = files.load(isExposed: isExposed)
        let isNew: Bool = access.mark == .new && !files.hasMark
        let isConfigured: Bool = allowsAnonymous || file.isEnabled
        if isConfigured {
            access.yieldToConfiguration()
        } else {
            try files.resumeReset()
            if isAlone { access.startAlone(generate: Self.newPassword) }
        }
        inputs = Mutex(Inputs(file: file, access: access))
        // Without its mark, the directory would pass for an open one of an earlier release.
        if isNew { try files.save(access) }
        if !isConfigured, let renewed = takeRequest(after: access) {
            inputs.withLock { $0.access = renewed }
        } else {
            save(access, answersRequest: isConfigured && files.hasRequest)
        }
        report(policy.source)
    }

    /// The policy in force.
    var policy: AccessPolicy { inputs.withLock { policy(from: $0) } }
    /// The policy of the configuration.
    var filePolicy: AccessPolicy { inputs.withLock { $0.file } }
    /// The password of the generated admin, if the node has one.
    var adminPassword: Secret? { inputs.withLock { $0.access.password } }

    /// Puts the policy of a reloaded configuration in force.
    func reload(_ file: AccessPolicy, on host: ShardHost) {
        inputs.withLock { inputs in
            inputs.file = file
            host.reload(policy(from: inputs))
        }
    }

    /// Follows the cluster and the data directory until the task is cancelled.
    func run(on host: ShardHost) async {
        repeat {
            await step(on: host)
        } while (try? await Task.sleep(for: pause)) != nil
    }

    /// Takes one look at the cluster and the data directory.
    func step(on host: ShardHost) async {
        var cluster: DefaultAccess.Cluster?
        if inputs.withLock({ usesDefault($0.file) }) {
            cluster = try? await host.inspect { DefaultAccess.Cluster($0) }
        }
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            queue.async { [cluster] in
                self.advance(cluster, on: host)
                continuation.resume()
            }
        }
    }

    private var pause: Duration {
        let isWaiting: Bool = inputs.withLock {
            usesDefault($0.file) && ($0.access.source == .awaitedAdmin || $0.access.isResetPending)
        }
        return isWaiting ? Self.shortInterval : Self.interval
    }

    private func usesDefault(_ file: AccessPolicy) -> Bool { !allowsAnonymous && !file.isEnabled }

    private func policy(from inputs: Inputs) -> AccessPolicy {
        usesDefault(inputs.file) ? inputs.access.policy(for: inputs.file) : inputs.file
    }

    private func advance(_ cluster: DefaultAccess.Cluster?, on host: ShardHost) {
        let old: Inputs = inputs.withLock { $0 }
        var access: DefaultAccess = old.access
        let defersRequest: Bool = !usesDefault(old.file) && files.hasRequest
        if !usesDefault(old.file) {
            access.yieldToConfiguration()
        } else if let renewed = takeRequest(after: access) {
            access = renewed
        } else if let cluster {
            follow(cluster, &access, on: host)
        }
        let isLost: Bool = access.password != nil && !files.hasLogin
        if access != old.access || defersRequest || isLost || !progress.withLock({ $0.isSaved }) {
            save(access, answersRequest: defersRequest)
        }
        guard access != old.access else { return }
        let isChanged: Bool =
            access.source != old.access.source || access.password != old.access.password
        let isInForce: Bool = inputs.withLock { inputs in
            inputs.access = access
            guard isChanged, usesDefault(inputs.file) else { return false }
            host.reload(policy(from: inputs))
            return true
        }
        if isInForce { report(access.source) }
    }

    /// Returns the saved state after a requested reset; `nil` without a request, or if saving fails.
    ///
    /// A reset must not put a password in force that its author cannot read.
    private func takeRequest(after old: DefaultAccess) -> DefaultAccess? {
        guard files.hasRequest else {
            progress.withLock { $0.hasFailedReset = false }
            return nil
        }
        var access: DefaultAccess = old
        access.reset(to: Self.newPassword())
        do {
            try files.save(access, answersRequest: true)
            return access
        } catch {
            let isRepeated: Bool = progress.withLock { progress in
                // The file may have the new password already.
                progress.isSaved = false
                return exchange(&progress.hasFailedReset, with: true)
            }
            if !isRepeated {
                logger.warning("cannot reset the admin's password", metadata: ["why": "\(error)"])
            }
            return nil
        }
    }

    private func follow(
        _ cluster: DefaultAccess.Cluster,
        _ access: inout DefaultAccess,
        on host: ShardHost
    ) {
        let now: Instant = SystemClock().time.now
        progress.withLock { progress in
            if progress.cluster != cluster {
                (progress.cluster, progress.changed, progress.proposed) = (cluster, now, nil)
            }
            let age: Instant.Span = now.since(progress.changed)
            guard
                let proposal = access.follow(
                    cluster,
                    unchangedFor: age,
                    generate: Self.newPassword
                ),
                progress.proposed.map({ now.since($0) >= .seconds(1) }) ?? true
            else { return }
            progress.proposed = now
            host.propose(proposal)
        }
    }

    /// Updates the files, and logs the first of several failures.
    private func save(_ access: DefaultAccess, answersRequest: Bool) {
        let result = Result { try files.save(access, answersRequest: answersRequest) }
        let isSaved: Bool = (try? result.get()) != nil
        let wasSaved: Bool = progress.withLock { exchange(&$0.isSaved, with: isSaved) }
        if case .failure(let error) = result, wasSaved {
            logger.warning("cannot save the state of the admin", metadata: ["why": "\(error)"])
        }
    }

    private func report(_ source: AccessPolicy.Source) {
        switch source {
        case .configuration: break
        case .awaitedAdmin:
            logger.info("clients need a login: waiting for the cluster to create its admin")
        case .generatedAdmin:
            logger.info(
                "clients need a login: `wiber admin show` prints that of the admin",
                metadata: ["user": "\(DefaultAccess.adminName)", "file": "\(files.adminPath)"]
            )
        case .leftOpen:
            logger.warning(
                "anyone who reaches this node has full access: close the cluster with `wiber admin reset`"
            )
        }
    }

    /// Returns 128 random bits in hexadecimal.
    private static func newPassword() -> Secret {
        let id = UniqueID(high: .random(in: .min ... .max), low: .random(in: .min ... .max))
        return Secret(id.description)
    }
}
