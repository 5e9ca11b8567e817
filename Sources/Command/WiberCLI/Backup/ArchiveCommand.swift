import ArgumentParser
import WiberAdminClient
import WiberBackup
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber archive`.
struct ArchiveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "archive",
        abstract: "List or verify the tiered topics in an archive.",
        discussion: """
            The command needs no server and changes nothing, and the cluster may be running. It \
            shows what `wiber restore` would get from each topic's newest manifest. AGE is the \
            age of that manifest, and NOT ARCHIVED counts the messages that were still waiting \
            for their upload then. A topic that has not changed keeps its manifest.

            If a manifest cannot be read, or --verify finds a missing or damaged object, the \
            command names it and exits with status 1.

            Examples:
              wiber archive /mnt/share/wiber
              wiber archive s3://history/prod --verify --key-file archive.keys
              wiber archive --config cluster.yaml
            """
    )
    @Argument(help: "A directory, or s3://bucket/prefix. (default: the one in --config)")
    var location: String?
    @Flag(help: "Read and check every object.") var verify = false
    @Option(help: "Show only this topic.") var topic: ProtocolToken?
    @Option(help: ArgumentHelp("Show only the cluster whose ID starts with this.", valueName: "id"))
    var cluster: String?
    @OptionGroup(title: "Storage options") var store: StoreOptions
    @OptionGroup var outputOptions: OutputOptions

    private var output: OutputFormat { outputOptions.format }

    func run() async throws {
        let listing: ArchiveListing
        do {
            listing = try await list()
        } catch {
            throw ClientError(reporting: error).map {
                output.failure($0.failure.code, $0.failure.error)
            } ?? error
        }
        switch output {
        case .text: Terminal.say(listing.text)
        case .json: Terminal.printJSON(listing.document)
        }
        if listing.problemCount > 0 { throw ExitCode(1) }
    }

    private func list() async throws -> ArchiveListing {
        guard let location = try location ?? store.configured?.description else {
            throw ValidationError("Pass the archive's location, or --config.")
        }
        var listing = ArchiveListing(location: location, isVerified: verify)
        switch try await store.find(location, allowsUnencrypted: true) {
        case .nothing: break
        case .backup:
            throw ClientError.file(
                path: location,
                reason:
                    "This is not an archive. Check the path, or use `wiber backup --verify` for a backup."
            )
        case .archive(var scope):
            (scope.cluster, scope.topic) = (scope.cluster ?? cluster, topic?.text)
            let catalog = try await ArchiveCatalog(scope)
            var selection = BackupSelection()
            selection.topic = topic?.text
            listing.unreadable = catalog.unreadable
            var report = BackupReport(doing: "Verifying")
            for topic in catalog.topics where selection.includes(topic.name) {
                guard verify else {
                    listing.topics.append((topic, []))
                    continue
                }
                let check = try await ArchiveVerification(topic, in: scope.access) {
                    report.show($0)
                }
                if let topic = check.topic { listing.topics.append((topic, check.problems)) }
            }
        }
        return listing
    }
}
