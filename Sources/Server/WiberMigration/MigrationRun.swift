import WiberAdminClient
import WiberBase
package import WiberClient
import WiberConfig
import WiberJSON
import WiberNodeClient
import WiberRemote

/// One step of a migration, with the checks that precede every step.
package struct MigrationRun {
    /// The steps, each of which includes those before it.
    package enum Step: Sendable { case plan, copy, finish }

    private let settings: RemoteSettings
    private let origin: MigrationOrigin

    private var remote: String { settings.name }

    /// Connects to a remote of the configuration file at the path `config`.
    package init(from remote: String, in config: String, _ choices: MigrationChoices) async throws {
        settings = try Self.read(remote, in: config)
        origin = MigrationOrigin(jetStream: try await Self.connect(to: settings), choices: choices)
    }

    /// Reports the plan, and then performs the step unless a stream cannot move.
    ///
    /// If `streams` is empty, all streams move.
    package func perform(
        _ step: Step,
        streams: [String],
        excluding excluded: [String],
        into target: WiberClient,
        report: any MigrationObserver
    ) async throws {
        guard target.server.isWiber else {
            throw ClientError.notWiber(address: target.server.address)
        }
        try await checkAccount(of: target)
        let migration = Migration(
            remote: remote,
            origin: origin,
            target: target.jetStream,
            report: report
        )
        let names = try await origin.explained(as: remote) {
            try await origin.streamNames(chosen: streams, excluded: excluded)
        }
        let items = try await migration.survey(names.filter { !$0.hasPrefix(MQTTMigration.prefix) })
        let mqtt = try await origin.explained(as: remote) {
            try await MQTTMigration(among: names, on: origin.jetStream)
        }
        let isBlocked = mqtt?.loss != nil && !origin.choices.omissions.contains(.mqttSessions)
        report.show(items)
        if let mqtt { report.show(mqtt, isBlocked: isBlocked) }
        let userCount = try await origin.storedUserCount()
        if userCount > 0 { report.didFindUsers(userCount) }
        guard !isBlocked else {
            throw ClientError.failed(
                .badState,
                "MQTT sessions cannot move. \(Omission.mqttSessions.advice)"
            )
        }
        guard items.allSatisfy(\.plan.obstacles.isEmpty) else {
            throw ClientError.failed(
                .badState,
                "Some streams cannot move. Follow the advice above, or leave them out with --exclude."
            )
        }
        if streams.isEmpty { try await migration.reportOrphans(besides: names + excluded) }
        switch step {
        case .plan: break
        case .copy: try await migration.copy(items)
        case .finish: try await migration.finish(items, mqtt: mqtt)
        }
    }

    /// Refuses a user whose account cannot copy from the remote.
    private func checkAccount(of target: WiberClient) async throws {
        // If the user's permissions forbid the question, the mirrors report the problem later.
        guard let reply = try? await target.request("$SYS.REQ.USER.INFO"),
            let account = JSONObject(reply.payload.bytes)?.object("data")?.text("account"),
            account != settings.account.description
        else { return }
        throw ClientError.failed(
            .forbidden,
            "The remote \(remote) belongs to the account \(settings.account), but this user is in"
                + " \(account). Log in as a user of \(settings.account), or change the remote's `account`."
        )
    }

    private static func read(_ remote: String, in config: String) throws -> RemoteSettings {
        let remotes: [RemoteSettings]
        do {
            remotes = try ClusterConfiguration.remotes(in: config)
        } catch {
            throw ClientError.failed(
                .file,
                "\(error)\n--config needs the nodes' cluster.yaml, or their `remotes_file`."
            )
        }
        guard let settings = remotes.first(where: { $0.name == remote }) else {
            throw ClientError.failed(
                .notFound,
                "\(config) has no remote '\(remote)'. Add it to `remotes`."
            )
        }
        return settings
    }

    private static func connect(to settings: RemoteSettings) async throws -> JetStream {
        do {
            return try await settings.connect(as: "wiber migrate", reconnectTimeout: .seconds(60))
        } catch let error as WiberError {
            throw ClientError.failed(
                .unreachable,
                "Cannot use the remote \(settings.name): \(error.message)"
            )
        }
    }
}
