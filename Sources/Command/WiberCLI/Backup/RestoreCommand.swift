import ArgumentParser
import WiberAdminClient
import WiberBackup
import WiberBase

/// The command `wiber restore`.
struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore topics from a backup, into any cluster.",
        discussion: """
            Each topic is created with its saved configuration. Its messages keep their sequences, \
            times, subjects, headers and IDs, and its consumers keep their positions. An existing \
            topic is never overwritten: the command restores the others and then fails.

            A topic accepts no publishes and deletes no messages until its restore is complete. To \
            resume an interrupted restore, run the command again. Afterwards the topic's limits \
            apply, so messages older than its maximum age are deleted immediately unless you pass \
            --keep-all.

            Only one topic can capture a subject. To restore a copy next to the original, pass \
            --subject or --no-subjects. Add --no-consumers, or the copy's push consumers deliver \
            to the subscribers of the original's.

            The topics go into the user's account, or the one in --account, whatever account they \
            had. A backup of several accounts needs --from-account or --all-accounts.

            With --keep-all, a work queue or an interest topic gets limits retention. So does an \
            interest topic with --no-consumers, because it would otherwise delete all its messages.

            Examples:
              wiber restore backup-monday
              wiber restore backup-monday --all-accounts
              wiber restore backup-monday/topic-orders.wbk
              wiber restore monday.wbk --topic orders --replicas 1 --keep-all
              wiber restore monday.wbk --topic orders --as orders-old --no-subjects --no-consumers
              gunzip < monday.wbk.gz | wiber restore -
            """
    )
    @Argument(help: "The backup: a directory, a file, or - for standard input.") var source: String
    @Option(help: "Restore only this topic.") var topic: ProtocolToken?
    @Option(
        help: ArgumentHelp("Restore only the topics that were in this account.", valueName: "name")
    )
    var fromAccount: String?
    @Flag(help: "Restore each topic into the account that it had.") var allAccounts = false
    @Option(name: .customLong("as"), help: "Restore the topic under this name.") var name:
        ProtocolToken?
    @Option(help: "Capture this subject instead of the saved ones. Can be repeated.")
    var subject: [String] = []
    @Flag(help: "Capture no subjects.") var noSubjects = false
    @Flag(help: "Restore no consumers.") var noConsumers = false
    @Flag(help: "Remove the local limits of tiered topics, so that all messages stay on disk.")
    var noTiering = false
    @Option(help: "Number of replicas. (default: the saved number)") var replicas: Int?
    @Flag(help: "Keep all messages until you run `wiber topic edit TOPIC --keep-from none`.")
    var keepAll = false
    @OptionGroup var client: ClientOptions

    func validate() throws {
        if let fromAccount, AccountName(fromAccount) == nil {
            throw ValidationError("Invalid --from-account: \(AccountName.rule).")
        }
        guard topic != nil || name == nil && subject.isEmpty && !noSubjects else {
            throw ValidationError("--as, --subject and --no-subjects require --topic.")
        }
        guard subject.isEmpty || !noSubjects else {
            throw ValidationError("Pass --subject or --no-subjects, not both.")
        }
    }

    func run() async throws {
        try await client.guarded {
            let backup = BackupSource(source)
            var changes = RestoreOperation.Changes()
            guard try !allAccounts || client.serverWithAccount.account == nil else {
                throw ClientError.bothAccountOptions
            }
            changes.selection.topic = topic?.text
            changes.selection.account = fromAccount.flatMap { AccountName($0) }
            changes.selection.keepsAccounts = allAccounts
            changes.name = name?.text
            changes.subjects = noSubjects ? [] : subject.isEmpty ? nil : subject
            changes.replicas = replicas
            changes.keepsAll = keepAll
            changes.omitsConsumers = noConsumers
            changes.omitsTiering = noTiering
            if backup.isRereadable {
                // Verify first, so that a damaged backup creates no topic.
                var report = BackupReport(doing: "Verifying")
                var selection = changes.selection
                try await backup.forEachBlock(of: changes.selection) { item, _ in
                    if case .topic(let topic) = item {
                        _ = try selection.admit(topic.configuration.qualifiedName)
                    }
                    report.show(item)
                }
            }
            var report = BackupReport(doing: "Restoring")
            var run = RestoreOperation(servers: try client.serverWithAccount, changes: changes) {
                report.show($0)
            }
            let restored = try await run.run(backup)
            for topic in run.alreadyRestored {
                Terminal.printError(
                    "Skipped topic \(topic), which was already restored from this backup."
                )
            }
            let summary = report.summary("Restored", restored, to: nil)
            switch client.output {
            case .text: Terminal.say(summary.text)
            case .json: Terminal.printJSON(summary.fields)
            }
            guard run.refused.isEmpty else {
                throw ClientError.refused(run.refused.joined(separator: "\n"))
            }
        }
    }
}
