import ArgumentParser
import Foundation
import Glibc
import WiberAdminClient
import WiberBackup
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber backup`.
struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Back up topics while they are in use, or verify a backup.",
        discussion: """
            Each topic is saved as of one point in time: its configuration, its consumers, its \
            delayed messages, the IDs that it deduplicates, and every message with its sequence, \
            time, subject and headers. Publishing continues. \
            An interrupted backup is never mistaken for a complete one. To restore topics, use \
            `wiber restore`.

            With --all or --all-accounts, a backup by an admin also has the stored users, with the \
            hashes of their passwords.

            If a topic is lost, has no leader or is being restored, --all saves the others, and \
            exits with status 1. An unfinished trial restore does not count.

            With --key-file, a backup in a directory or a bucket is encrypted.

            --verify accepts a backup directory or bucket, one topic-NAME.wbk file from such a \
            directory, or a file that was written with `--to -`.

            Examples:
              wiber backup orders notifications --to backup-monday
              wiber backup --all --to backup-monday
              wiber backup --all-accounts --to backup-monday
              wiber backup --all --to - > monday.wbk
              wiber backup --all --to s3://backups/monday --key-file backup.keys
              wiber backup --verify backup-monday
              wiber backup --verify monday.wbk
            """
    )
    @Argument(help: "The topics to back up.") var topics: [ProtocolToken] = []
    @Flag(help: "Back up all topics that the user can reach, or those of --account.") var all =
        false
    @Flag(help: "Back up all topics of all accounts.") var allAccounts = false
    @Option(help: "A new or empty directory, s3://bucket/prefix, or - for standard output.") var to:
        String?
    @Option(
        help:
            "Verify this backup: a directory, s3://bucket/prefix, a file, or - for standard input."
    ) var verify: String?
    @Flag(help: "Verify a backup that is not encrypted, although a key is given.")
    var allowUnencrypted = false
    @Option(
        help: ArgumentHelp("Accept the lack of unavailable-topics or users.", valueName: "what")
    )
    var without: [Omission] = []
    @OptionGroup(title: "Storage options") var store: StoreOptions
    @OptionGroup var client: ClientOptions

    func validate() throws {
        let all = all || allAccounts
        if verify != nil {
            guard topics.isEmpty, !all, to == nil else {
                throw ValidationError("--verify cannot be combined with topics, --all or --to.")
            }
            return
        }
        guard to != nil else {
            throw ValidationError(
                "Pass a destination: --to DIRECTORY, --to s3://BUCKET/PREFIX, or --to - for"
                    + " standard output."
            )
        }
        guard all != !topics.isEmpty else {
            throw ValidationError("Pass either topic names or --all.")
        }
        guard Set(topics.map(\.text)).count == topics.count else {
            throw ValidationError("A topic is listed twice. Pass each topic only once.")
        }
    }

    func run() async throws {
        try await client.guarded {
            guard let verify else { return try await backUp(to: to ?? "-") }
            switch try await store.find(verify, allowsUnencrypted: allowUnencrypted) {
            case .backup(let backup): try await check(backup)
            case .nothing: throw ClientError.nothingSaved(at: verify)
            case .archive:
                throw ClientError.file(
                    path: verify,
                    reason: "This is an archive. Check it with `wiber archive --verify`."
                )
            }
        }
    }

    private func backUp(to destination: String) async throws {
        let isStream = destination == "-"
        guard !isStream || isatty(STDOUT_FILENO) == 0 else {
            throw ClientError.failed(
                .badArguments,
                "Cannot write a backup to a terminal. Redirect it to a file or a command."
            )
        }
        let api = try ManagementClient(servers: client.serverWithAccount)
        guard !allAccounts || api.servers.account == nil else {
            throw ClientError.bothAccountOptions
        }
        var coversAll = allAccounts
        if all, !coversAll, api.servers.account == nil {
            coversAll = try await api.call(API.cluster.status).value.account == nil
        }
        let selection = try await selection(api, ofAllAccounts: coversAll)
        let names = selection.topics
        var users = UserBackup()
        if topics.isEmpty, !without.contains(.users) {
            users = try await UserBackup(api, ofAllAccounts: coversAll)
        }
        guard !names.isEmpty || users.count > 0 else {
            let lines =
                Self.sentences(on: selection.unavailable) + ["There are no topics to back up."]
            throw ClientError.failed(.notFound, lines.joined(separator: "\n"))
        }
        let target = try target(at: destination)
        var report = BackupReport(doing: "Backing up")
        var run = BackupOperation(client: api, target: target) { report.show($0) }
        run.users = users
        run.unavailable = selection.unavailable
        let saved = try await run.run(names, areOptional: topics.isEmpty)
        let skipped = Self.sentences(on: run.unavailable)
        for name in run.deleted {
            Terminal.printError("Skipped topic \(name), which was deleted during the backup.")
        }
        for name in selection.trials {
            Terminal.printError("Skipped topic \(name), which is an unfinished trial restore.")
        }
        var summary = report.summary("Backed up", saved, to: isStream ? nil : destination)
        if run.users.savedCount > 0 { summary.add("Backed up", users: run.users.savedCount) }
        summary.add(lacking: skipped + run.missingDeadQueues + run.users.omissions)
        if isStream {
            Terminal.printError(summary.text)
        } else {
            say(summary)
        }
        if topics.isEmpty, skipped.isEmpty, run.users.omissions.isEmpty {
            await record(ofAllAccounts: coversAll, api)
        }
        guard !skipped.isEmpty, !without.contains(.unavailableTopics) else { return }
        Terminal.printError(
            "wiber: The backup lacks \(Units.count(skipped.count, "topic")). To accept that, add"
                + " `--without \(Omission.unavailableTopics.rawValue)`."
        )
        throw ExitCode(1)
    }

    /// Tells the cluster about a complete backup, for `backup_max_age`.
    private func record(ofAllAccounts: Bool, _ api: ManagementClient) async {
        do {
            try await api.call(API.backups.record, body: BackupRecord(all: ofAllAccounts))
        } catch {
            Terminal.printError("The doctor does not count this backup. \(error)")
        }
    }

    private static func sentences(on unavailable: [BackupOperation.Topic: String]) -> [String] {
        unavailable.map { "Topic \($0.key) \($0.value), so the backup lacks it." }.sorted()
    }

    private struct Selection {
        var topics: [BackupOperation.Topic] = []
        var unavailable: [BackupOperation.Topic: String] = [:]
        /// The inert copies that are being restored, which have nothing that their backups lack.
        var trials: [BackupOperation.Topic] = []
    }

    /// Chooses the topics, so that an unavailable one does not keep the others from being saved.
    private func selection(
        _ api: ManagementClient,
        ofAllAccounts coversAll: Bool
    ) async throws -> Selection {
        guard topics.isEmpty else {
            // The operation finds a queue by itself too, but only by starting the topic twice.
            let listed = (try? await BackupOperation.list(api, ofAllAccounts: false)) ?? []
            let named = topics.map { BackupOperation.Topic($0.text) }
            let queues = listed.filter { $0.report.partOf != nil }.map(\.topic)
            let own = named.map(\.queue).filter { queues.contains($0) && !named.contains($0) }
            return Selection(topics: named + own)
        }
        let listed = try await BackupOperation.list(api, ofAllAccounts: coversAll)
        // A delay queue is of no use without its topic.
        let orphans = Set(listed.filter { $0.report.lack != nil }.map(\.topic.queue))
        var selection = Selection()
        for (topic, report) in listed where !report.isSupervisor && !orphans.contains(topic) {
            if report.lack == nil {
                selection.topics.append(topic)
            } else if report.lost == nil, report.inert == "parked" {
                selection.trials.append(topic)
            } else {
                selection.unavailable[topic] = report.lack
            }
        }
        return selection
    }

    private func target(at destination: String) throws -> BackupTarget {
        if SavedData.isBucket(destination) {
            return try BackupTarget(objects: try store.open(destination))
        }
        let isEncrypted = try store.hasKey
        guard destination != "-" else {
            guard isEncrypted else { return BackupTarget(stream: STDOUT_FILENO) }
            throw ClientError.failed(
                .badArguments,
                "Cannot encrypt a backup on standard output. Write it to a directory or a bucket."
            )
        }
        // This also creates the directory for an encrypted backup.
        let plain = try BackupTarget(folder: destination)
        return isEncrypted ? try BackupTarget(objects: try store.open(destination)) : plain
    }

    private func check(_ source: BackupSource) async throws {
        var report = BackupReport(doing: "Verifying")
        var found: [ContentsBlock.Entry] = []
        var userCount = 0
        var (queues, lacking) = (Set<TopicName>(), [String]())
        try await source.forEachBlock { item, _ in
            report.show(item)
            if case .topic(let block) = item, case let topic = block.configuration {
                if let owner = topic.delayTarget {
                    queues.insert(TopicName(owner, in: topic.account))
                }
                if topic.stream.hasDelayQueue, !queues.contains(topic.qualifiedName) {
                    lacking.append(
                        "The backup lacks the delayed messages of \(topic.qualifiedName)."
                    )
                }
            }
            if case .end(_, let entry) = item { found.append(entry) }
            if case .users(let block) = item { userCount += block.count }
        }
        var summary = report.summary(
            lacking.isEmpty ? "The backup is intact. Verified" : "Verified",
            found,
            to: nil
        )
        if userCount > 0 { summary.add("Verified", users: userCount) }
        summary.add(lacking: lacking)
        say(summary)
        if !lacking.isEmpty { throw ExitCode(1) }
    }

    private func say(_ summary: BackupReport.Summary) {
        switch client.output {
        case .text: Terminal.say(summary.text)
        case .json: Terminal.printJSON(summary.document)
        }
    }
}

extension ClientError {
    static let bothAccountOptions = failed(
        .badArguments,
        "--all-accounts cannot be combined with --account or WIBER_ACCOUNT. Remove one of them."
    )
}
