import ArgumentParser
import Foundation
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberTerminal

/// The command `wiber apply`.
struct ApplyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apply",
        abstract: "Make topics, buckets and consumers match a file.",
        discussion: """
            The command shows the differences, and then makes the changes. A setting that the file \
            leaves out gets its default. Nothing is deleted without --prune. If a change would \
            shrink something, and --shrink is missing, no change is made.

            Examples:
              wiber export > wiber.yaml
              wiber apply -f wiber.yaml --dry-run
              wiber apply -f wiber.yaml
              wiber apply -f wiber.yaml --prune --shrink
            """
    )

    @Option(name: .shortAndLong, help: "The file, or - for standard input.", completion: .file())
    var file: String
    @Flag(help: "Only show the differences.") var dryRun = false
    @Flag(help: "Delete all that the file does not list, in the accounts that it uses.")
    var prune = false
    @Flag(help: "Allow lower limits, and fewer features, subjects, sources or replicas.")
    var shrink = false
    @OptionGroup var client: ClientOptions

    /// A step, and the connection to its account.
    private struct Change {
        let step: Plan.Step
        let title: String
        let server: ManagementClient
        var result = "planned"
    }

    func run() async throws {
        let declaration = try read()
        try await client.guarded {
            var (changes, matchCount) = try await plan(declaration)
            for index in changes.indices where changes[index].step.action == .delete && !prune {
                changes[index].result = "kept"
            }
            let todo = changes.indices.filter { changes[$0].result == "planned" }
            if client.output == .text { show(changes) }
            var problem = obstacle(among: todo.map { changes[$0] })
            if problem == nil, !dryRun { problem = try await perform(todo, of: &changes) }
            try finish(changes, matchCount: matchCount, problem: problem)
        }
    }

    private func read() throws -> Declaration {
        let handle = file == "-" ? .standardInput : FileHandle(forReadingAtPath: file)
        do {
            guard let handle else { throw CocoaError(.fileNoSuchFile) }
            return try Declaration(try handle.readToEnd() ?? Data(), path: file)
        } catch let error as ConfigurationError {
            throw client.output.failure("The file has errors. Nothing was changed.\n\(error)")
        } catch {
            throw client.output.failure("Cannot read \(file). Check its path and its permissions.")
        }
    }

    private func plan(_ declaration: Declaration) async throws -> ([Change], matchCount: Int) {
        let own = try ManagementClient(servers: client.serverWithAccount)
        let ownName = try await AccountState.name(at: own)
        var accounts = Dictionary(grouping: declaration.entries) { $0.account ?? ownName }
        if accounts.isEmpty { accounts[ownName] = [] }
        var (changes, matchCount) = ([Change](), 0)
        for (account, entries) in accounts.sorted(by: { $0.key < $1.key }) {
            let (server, names) = (own.acting(in: account), Set(entries.map(\.topic.name)))
            guard names.count == entries.count else {
                throw ClientError.refused("The file has a name twice in \(account). Keep only one.")
            }
            let state = try await AccountState(from: server, consumersOf: names.contains)
            let plan = Plan(entries, state)
            let place = account.isGlobal ? "" : " in account \(account)"
            changes += plan.steps.map { Change(step: $0, title: $0.target + place, server: server) }
            matchCount += plan.matchCount
        }
        return (changes, matchCount)
    }

    private func show(_ changes: [Change]) {
        for change in changes {
            let (step, title) = (change.step, Terminal.safe(change.title))
            guard change.result != "kept" else {
                Terminal.say("? \(title) is not in the file")
                continue
            }
            let sign = step.action == .create ? "+" : step.action == .update ? "~" : "-"
            Terminal.say("\(sign) \(title)")
            for line in step.details + (step.refusal.map { [$0] } ?? []) {
                Terminal.say("    " + Terminal.safe(line))
            }
        }
    }

    /// The reason why none of the changes may be made.
    private func obstacle(among changes: [Change]) -> String? {
        if let change = changes.first(where: { $0.step.refusal != nil }) {
            return "Nothing was changed, because \(change.title) cannot match the file."
        }
        guard !shrink, let change = changes.first(where: \.step.shrinks) else { return nil }
        return "Nothing was changed, because \(change.title) would shrink, which can delete or lose"
            + " messages. To allow that, add --shrink."
    }

    /// Sends the requests of some changes, and returns the description of the first failure.
    private func perform(_ todo: [Int], of changes: inout [Change]) async throws -> String? {
        let requests = todo.flatMap { index in changes[index].step.requests.map { (index, $0) } }
        var sentCounts: [Int: Int] = [:]
        for (index, request) in requests.sorted(by: { $0.1.phase < $1.1.phase }) {
            let change = changes[index]
            do {
                try await change.server.send(request.method, request.path, json: request.body)
            } catch let error as ClientError {
                changes[index].result = "failed"
                let doneCount = changes.count { $0.result == "done" }
                let begunCount = sentCounts.count - doneCount
                return "Cannot \(change.step.action) \(change.title): \(error)\n"
                    + "\(doneCount) of \(Units.count(UInt64(todo.count), "change")) made"
                    + (begunCount > 0 ? ", and \(begunCount) in part." : ".")
                    + " Correct the cause, and run the command again."
            }
            sentCounts[index, default: 0] += 1
            changes[index].result =
                sentCounts[index] == change.step.requests.count ? "done" : "partial"
        }
        return nil
    }

    private func finish(_ changes: [Change], matchCount: Int, problem: String?) throws {
        let keptCount = changes.count { $0.result == "kept" }
        if client.output == .json {
            let list = changes.map { change -> [String: Any] in
                var fields: [String: Any] = [
                    "action": change.step.action.rawValue, "target": change.title,
                    "details": change.step.details, "shrinks": change.step.shrinks,
                    "result": change.result,
                ]
                fields["refusal"] = change.step.refusal
                return fields
            }
            var fields: [String: Any] = ["changes": list, "unchanged": matchCount]
            fields["error"] = problem
            Terminal.printJSON(fields)
            if problem != nil { throw ExitCode(1) }
            return
        }
        if let problem { throw client.output.failure(problem) }
        let count = Units.count(UInt64(changes.count - keptCount), "change")
        let result =
            changes.count == keptCount
            ? "No changes." : dryRun ? "Dry run: \(count) to make." : "Made \(count)."
        let kept = " Kept \(keptCount) that the file does not list, which --prune deletes."
        Terminal.say("\(result) \(matchCount) unchanged." + (keptCount > 0 ? kept : ""))
    }
}
