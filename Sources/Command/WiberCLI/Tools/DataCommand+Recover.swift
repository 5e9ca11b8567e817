import ArgumentParser
import Foundation
import WiberBase
import WiberLog
import WiberNIO
import WiberNode
import WiberServer
import WiberTerminal

extension DataCommand {
    struct Recover: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "recover",
            abstract: "Turn a stopped node into a new one-node cluster.",
            discussion: """
                Use this command only if a majority of the nodes is lost permanently, or if a \
                single node refuses to start. Recovery can lose acknowledged messages. Without \
                --yes, the command changes nothing: it prints each topic's last sequence, and the \
                topics that have no replica on this node.

                The new cluster has a new ID, so it refuses the old members, and empty nodes can \
                join it. Uncommitted messages are kept. Topics without a local replica are marked \
                as lost. The command copies the data, and keeps the old files in the subdirectory \
                before-recovery. If it is interrupted, run it again. The whole procedure is in \
                \(RecoveryAdvice.page).

                Examples:
                  wiber data recover wiber-data/n1
                  wiber data recover wiber-data/n1 --yes
                """
        )

        private static let warning =
            "Recovery can lose acknowledged messages: those that only the other nodes stored are"
            + " gone, and new messages reuse their sequences."

        @Argument(help: "A node's data directory.") var directory: String
        @Flag(name: .shortAndLong, help: "Recover the node. Without it, nothing is changed.")
        var yes = false
        @Flag(help: "Keep the stored users, although they may lack the latest removals.")
        var keepUsers = false
        @Flag(help: "Recover without the stored users.") var dropUsers = false
        @OptionGroup var outputOptions: OutputOptions
        private var output: OutputFormat { outputOptions.format }

        func validate() throws {
            if keepUsers, dropUsers {
                throw ValidationError("Pass only one of --keep-users and --drop-users.")
            }
        }

        func run() throws {
            let path = try DataDirectories.findOne(directory, output)
            guard yes else { return try preview(path) }
            let data: DataDirectory
            do {
                data = try DataDirectory(path: path)
            } catch {
                guard case .inUse = error else { throw output.failure(.file, "\(error)") }
                throw DataDirectories.inUse(path, output)
            }
            defer { data.removeProcessID() }
            let recovery = DirectoryRecovery(path: path)
            let salvage = recovery.isUnfinished ? nil : try prepare(recovery, data)
            let kept: String
            do {
                kept = try recovery.finish()
            } catch {
                throw output.failure(
                    .file,
                    "\(error). To finish the recovery, run the command again."
                )
            }
            let advice = """
                Recovered \(path) as a new one-node cluster. Start the node, and never start the \
                other nodes with their old data directories.
                The old files are in \(kept). Delete them when you no longer need them.
                """
            if salvage == nil, keepUsers || dropUsers {
                Terminal.printError(
                    "The interrupted run has already kept or dropped the users. Check `wiber user ls`."
                )
            }
            say(salvage, advice, oldFiles: kept)
        }

        private func preview(_ path: String) throws {
            let salvage = try DataDirectories.use(path, output) { try NodeSalvage($0) }
            try requireData(salvage, in: path)
            let advice =
                "Nothing was changed. To make this node a new one-node cluster, add --yes. Read"
                + " \(RecoveryAdvice.page) first."
            say(salvage, advice, oldFiles: nil)
        }

        private func prepare(
            _ recovery: DirectoryRecovery,
            _ data: DataDirectory
        ) throws -> NodeSalvage {
            do {
                var salvage = try NodeSalvage(data.disk)
                if dropUsers { salvage.dropUsers() }
                guard keepUsers || salvage.userCount == 0 else {
                    let risk = SalvageReport(salvage: salvage).userAdvice.joined()
                    throw output.failure(.badArguments, "Nothing was changed. \(risk)")
                }
                try requireData(salvage, in: data.path)
                // A node's directory is named after the node.
                let name = URL(filePath: data.path).standardizedFileURL.lastPathComponent
                try recovery.prepare(salvage, nodeName: salvage.nodeName ?? name)
                return salvage
            } catch let reported as ExitCode {
                throw reported
            } catch {
                let isFull = (error as? DiskError)?.isNoSpace ?? false
                let advice =
                    isFull
                    ? " Recovery needs space for a copy of the data. Free some, or copy the"
                        + " directory to a larger disk."
                    : ""
                throw output.failure(.file, "Nothing was changed: \(error).\(advice)")
            }
        }

        private func requireData(_ salvage: NodeSalvage, in path: String) throws {
            guard salvage.clusterID == nil, salvage.topics.isEmpty else { return }
            throw output.failure(
                .badState,
                "\(path) has no data of any cluster. Recover another node, or restore a"
                    + " backup into a new cluster."
            )
        }

        /// `salvage` is `nil` if this run only finished an interrupted recovery.
        private func say(_ salvage: NodeSalvage?, _ advice: String, oldFiles: String?) {
            let report = salvage.map { SalvageReport(salvage: $0) }
            switch output {
            case .text:
                var lines = [report?.text ?? "Finished an interrupted recovery.", Self.warning]
                if salvage?.lostTopics.isEmpty == false {
                    lines.append("Recovery marks the topics with no local replica as lost.")
                }
                Terminal.say((lines + [advice]).joined(separator: "\n"))
            case .json:
                var document = SalvageOutput(salvage)
                document.recovered = oldFiles != nil
                document.oldFiles = oldFiles
                document.warning = ([Self.warning] + (report?.userAdvice ?? []))
                    .joined(separator: " ")
                Terminal.printJSON(document)
            }
        }
    }
}
