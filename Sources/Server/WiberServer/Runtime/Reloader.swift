import Logging
import WiberAuth
import WiberBase
import WiberConfig
import WiberCredentials
import WiberHTTP
import WiberNIO
import WiberRemote
import WiberShardContext
import WiberSubject

/// A request that a running node handles without stopping.
enum MaintenanceRequest: Sendable {
    /// SIGHUP: read the limits, users, accounts and mappings from the configuration file again.
    case reload
    /// SIGUSR1: open the log file again, after another program has renamed it.
    case reopenLog
    /// A request over HTTP or `$SYS`: like ``reload``, but passes on the reason for a failure.
    case reloadAndReport(AsyncStream<String?>.Continuation)
}

/// Handles a node's maintenance requests.
struct Reloader: Sendable {
    private struct Refusal: Error, CustomStringConvertible {
        let description: String
    }

    /// The configuration file; `nil` if the node has none.
    let path: String?
    let read: @Sendable (String) throws -> ClusterConfiguration
    /// Must learn of each shared setting that is put in force, or other nodes compare the old one.
    let state: ConfigurationState
    let host: ShardHost
    let access: AccessKeeper
    let certificates: CertificateWatch
    let remotes: RemotePool
    let sink: LogSink
    let audit: AuditLog
    let logger: Logger
    let local: LocalSettings
    /// The requests of signals and of the system account, in the order of their arrival.
    let queue = AsyncStream<MaintenanceRequest>.makeStream()

    /// Has ``serve(_:limits:mappings:)`` reload the files, and returns the reason for a failure.
    func reload() async -> String? {
        let outcome = AsyncStream<String?>.makeStream()
        queue.continuation.yield(.reloadAndReport(outcome.continuation))
        for await problem in outcome.stream { return problem }
        return "The node is shutting down."
    }

    /// Handles requests until the task is cancelled, starting from the settings that are in force.
    func serve(
        _ requests: AsyncStream<MaintenanceRequest>,
        limits: ClientLimits,
        mappings: [SubjectMapping]
    ) async {
        var (limits, mappings) = (limits, mappings)
        let forwarding = Task {
            for await request in requests { queue.continuation.yield(request) }
        }
        defer { forwarding.cancel() }
        for await request in queue.stream {
            switch request {
            case .reload, .reloadAndReport:
                var problem = host.tls.isEnabled ? reloadCertificates() : nil
                limits = reload(replacing: limits, &mappings, &problem)
                if path != nil || host.tls.isEnabled { state.finishReload(refusal: problem) }
                if case .reloadAndReport(let outcome) = request { outcome.yield(problem) }
            case .reopenLog: reopenLog()
            }
        }
    }

    /// Returns the reason for a failure.
    private func reloadCertificates() -> String? {
        do {
            try host.tls.reload()
            record("certificates", AuditRecord.ok)
            certificates.didLoad()
            logger.info("certificates reloaded")
            return nil
        } catch {
            record("certificates", AuditRecord.failed)
            logger.error(
                "certificates not reloaded: the old ones stay in force",
                metadata: ["why": "\(error)"]
            )
            return "The certificates were not reloaded. The node's log has the reason."
        }
    }

    /// Returns the limits that are in force afterwards.
    private func reload(
        replacing old: ClientLimits,
        _ mappings: inout [SubjectMapping],
        _ problem: inout String?
    ) -> ClientLimits {
        guard let path else {
            if host.tls.isEnabled { return old }
            logger.info("nothing to reload: the node was started without --config")
            problem = "There is nothing to reload: the node was started without --config."
            return old
        }
        let file: ClusterConfiguration
        do {
            file = try read(path)
        } catch {
            record(path, AuditRecord.failed)
            // The details may quote the file, which can hold secrets.
            problem =
                "The configuration file is invalid. See the node's log, or run"
                + " `wiber config check` on the file."
            let problems = "\(error)".split(separator: "\n").prefix(10)
            logger.error(
                "configuration not reloaded: the file is invalid, and the old settings stay in force",
                metadata: ["what": "\(problems.joined(separator: " "))"]
            )
            return old
        }
        host.reload(file.limits)
        var changes = zip(old.settings, file.limits.settings).filter { $0.value != $1.value }
            .map { "\($1.key): \($0.value) to \($1.value)" }
        if old.webSocketPingInterval != file.limits.webSocketPingInterval {
            changes.append("websocket.ping_interval")
        }
        var outcome = AuditRecord.ok
        do {
            changes += try reloadAccess(file.access)
            state.apply { $0.access = file.access }
        } catch {
            outcome = AuditRecord.failed
            problem = "The old users and accounts stay in force. \(error)"
            logger.warning(
                "the old users and accounts stay in force",
                metadata: ["why": "\(error)"]
            )
        }
        if file.mappings != mappings {
            mappings = file.mappings
            host.reload(mappings)
            changes.append("mappings")
        }
        changes += reload(file.remotes)
        changes += local.reload(file) { host.reload($0) }
        let changed = changes.isEmpty ? "nothing" : changes.joined(separator: ", ")
        state.apply {
            ($0.limits, $0.mappings, $0.remotes) = (file.limits, file.mappings, file.remotes)
        }
        record(path, outcome)
        logger.info("configuration reloaded", metadata: ["changed": "\(changed)"])
        let ignored = state.needsRestart
        if !ignored.isEmpty {
            logger.warning(
                "changed settings need a restart to take effect",
                metadata: ["settings": "\(ignored.joined(separator: ", "))"]
            )
        }
        return file.limits
    }

    /// Replaces the remotes, also those that are unusable, and returns the name of a change.
    private func reload(_ new: [RemoteSettings]) -> [String] {
        let news = remotes.reload(new)
        host.reload(news)
        for (name, reason) in remotes.unusable {
            logger.warning(
                "cannot use a remote",
                metadata: ["remote": "\(name)", "why": "\(reason)"]
            )
        }
        return news.isEmpty ? [] : ["remotes"]
    }

    /// Replaces the users and the accounts together, and returns the names of those that differ.
    private func reloadAccess(_ policy: AccessPolicy) throws -> [String] {
        let old = access.filePolicy
        guard old.tokens.operatorMode == nil, policy.tokens.operatorMode == nil else {
            return try host.reloadOperatorMode(policy) ? ["accounts"] : []
        }
        // A file that was cut short is often still valid, and must not open a running node.
        let opens = { (port: ClientPort) in
            old.on(port).protectsData && !policy.on(port).protectsData
        }
        guard !ClientPort.allCases.contains(where: opens) else {
            throw Refusal(description: "Turning authentication off needs a restart.")
        }
        if access.adminPassword != nil, let lockout = AdminLockout(under: policy) { throw lockout }
        guard policy.accounts.system == old.accounts.system else {
            throw Refusal(description: "A new system_account needs a restart.")
        }
        access.reload(policy, on: host)
        let hasNewUsers = Self.withoutAccounts(policy) != Self.withoutAccounts(old)
        return (hasNewUsers ? ["users"] : [])
            + (policy.accounts != old.accounts ? ["accounts"] : [])
    }

    /// The policy of each port, with all that concerns only the users.
    private static func withoutAccounts(_ policy: AccessPolicy) -> [AccessPolicy] {
        ClientPort.allCases.map { port in
            var users = policy.on(port).withoutPorts
            users.accounts = AccountTable()
            return users
        }
    }

    private func record(_ target: String, _ outcome: String) {
        audit.write(
            AuditRecord(user: nil, address: "", action: "reload", target: target, outcome: outcome)
        )
    }

    private func reopenLog() {
        audit.reopen { [logger] in
            logger.error("audit log not reopened", metadata: ["why": "\($0)"])
        }
        sink.reopenFile { [logger] failure in
            guard let failure else { return logger.info("log file reopened") }
            logger.error("log file not reopened", metadata: ["why": "\(failure)"])
        }
    }
}
