import ArgumentParser
import CSignals
import Glibc
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberServer
import WiberSimCommand
import WiberTerminal

/// The root command, which groups the server, the client commands and the tools.
struct Wiber: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "wiber",
        abstract: "A distributed messaging system with durable topics, replicated by Raft.",
        discussion: """
            Examples:
              wiber cluster up                    Start three nodes on this machine.
              wiber pub notifications "hello"     Publish a message.
              wiber sub notifications             Print messages as they arrive.
              wiber topic view notifications      Read stored messages.
              wiber topic ls                      List the topics.
              wiber consumer ls                   List the consumers and their backlogs.
              wiber kv ls                         List the key-value buckets.
              wiber cluster status                Check the nodes and the topics.

            \(SecurityOptions.help)
            """,
        version: Version.current,
        groupedSubcommands: [
            CommandGroup(
                name: "Messaging",
                subcommands: [
                    Pub.self, Sub.self, Req.self, Reply.self, History.self, DelayedCommand.self,
                    Shell.self,
                ]
            ),
            CommandGroup(
                name: "Topic",
                subcommands: [
                    TopicCommand.self, ConsumerCommand.self, ApplyCommand.self, ExportCommand.self,
                    RemoteCommand.self,
                ]
            ),
            CommandGroup(
                name: "Job",
                subcommands: [
                    QueueCommand.self, JobCommand.self, WorkflowCommand.self, WorkCommand.self,
                    ScheduleCommand.self,
                ]
            ),
            CommandGroup(name: "Bucket", subcommands: [KeyValueCommand.self, ObjectCommand.self]),
            CommandGroup(
                name: "Cluster",
                subcommands: [
                    Serve.self, ClusterCommand.self, DoctorCommand.self, SilenceCommand.self,
                    TimeCommand.self,
                    Ping.self,
                    ConfigCommand.self, UpgradeCommand.self,
                ]
            ),
            CommandGroup(name: "Edge", subcommands: [MQTTSessionCommand.self, LeafCommand.self]),
            CommandGroup(
                name: "Security",
                subcommands: [
                    AccountCommand.self, UserCommand.self, AdminLoginCommand.self, TLSCommand.self,
                    PasswordCommand.self, NKeyCommand.self, ConsoleCommand.self,
                ]
            ),
            CommandGroup(
                name: "Storage",
                subcommands: [
                    BackupCommand.self, RestoreCommand.self, ArchiveCommand.self, DataCommand.self,
                    MigrateCommand.self, StandbyCommand.self,
                ]
            ),
            CommandGroup(
                name: "Other",
                subcommands: [
                    GuideCommand.self, DemoCommand.self, BenchCommand.self, SimCommand.self,
                    CompletionCommand.self, VersionCommand.self,
                ]
            ),
        ]
    )

    // ArgumentParser starts its usage errors with this, so they look like all other errors.
    // swift-format-ignore: NoLeadingUnderscores
    static var _errorPrefix: String { "wiber: " }
}

/// Runs the command that the process's arguments name, and exits the process if it fails.
@MainActor
package func runCommandLine() async {
    let program = CommandLine.arguments.first?.split(separator: "/").last ?? ""
    let isDropIn = program == DropInServer.programName
    let typed = Array(CommandLine.arguments.dropFirst())
    // These signals must not kill a server before it has installed its handlers.
    if isDropIn || typed.first == "serve" || typed.starts(with: ["cluster", "up"]) {
        signal(SIGHUP, SIG_IGN)
        signal(SIGUSR1, SIG_IGN)
        wiber_report_crashes(Version.current, Journal.marked("", .critical))
    }
    if !isDropIn, typed.first == "serve" { wiber_exit_on_stop() }
    if isDropIn { exit(await DropInServer.main(typed)) }
    do {
        try await run(try Invocation.arguments(from: typed, root: Wiber.self))
    } catch let error
        where error is UnknownCommand || error is UnknownOption || error is ConflictingOptions
    {
        Terminal.printError("wiber: \(error)")
        reportAsJSON("\(error)", ifRequestedIn: typed)
        Wiber.exit(withError: ExitCode.validationFailure)
    } catch {
        if !(error is ExitCode), Wiber.exitCode(for: error) == .validationFailure {
            reportAsJSON(Wiber.message(for: error), ifRequestedIn: typed)
        }
        Wiber.exit(withError: error)
    }
}

/// Gives a usage error its code, although the options could not be parsed.
private func reportAsJSON(_ text: String, ifRequestedIn arguments: [String]) {
    let forms = [["--json"], ["--output=json"], ["--output", "json"], ["-o", "json"]]
    let options = Array(arguments.prefix { $0 != "--" })
    guard forms.contains(where: { options.firstRange(of: $0) != nil }) else { return }
    Terminal.printJSON(APIFailure(.badArguments, text))
}

private func run(_ arguments: [String]) async throws {
    var command: any ParsableCommand
    do {
        let direct = Invocation.command(in: arguments, root: Wiber.self)
        command = if let direct { direct } else { try await Wiber.asyncParseAsRoot(arguments) }
    } catch let error where Wiber.exitCode(for: error) != .success {
        throw UnknownOption(in: arguments, root: Wiber.self) ?? error
    }
    if let conflict = ConflictingOptions(in: arguments, root: Wiber.self) { throw conflict }
    (command as? any Interruptible)?.explainInterruption()
    guard var asynchronous = command as? any AsyncParsableCommand else { return try command.run() }
    try await asynchronous.run()
}
