import ArgumentParser
import Foundation
import WiberConsole
import WiberTerminal

/// The command `wiber guide`.
struct GuideCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "guide",
        abstract: "Learn how Wiber works from interactive guides in your browser.",
        discussion: """
            The guides run Wiber's own code on a simulated network, and need no cluster. They \
            cover elections, replication, storage, topics, consumers, failures, clocks and event \
            time.

            Examples:
              wiber guide
              wiber guide --port 9000
              wiber guide --export ./guides
            """
    )

    @Option(help: "Serve the guides on this port of 127.0.0.1. The default is any free port.")
    var port: Int?

    @Option(
        help: ArgumentHelp("Write the stories as static pages, and exit.", valueName: "dir"),
        completion: .directory
    )
    var export: String?

    /// The server starts its stories and sandboxes with this flag.
    @Flag(help: .private)
    var worker = false

    func validate() throws {
        guard let port else { return }
        guard export == nil else { throw ValidationError("Use either --port or --export.") }
        guard (0...65_535).contains(port) else {
            throw ValidationError("Invalid port \(port): use a number from 0 to 65535.")
        }
    }

    func run() async throws {
        guard !worker else { return GuideWorker.run() }
        do {
            if let export {
                let directory = URL(filePath: export, directoryHint: .isDirectory).absoluteURL
                try GuideExport.write(to: directory)
                let page = directory.appending(path: "index.html").standardizedFileURL
                return Terminal.say("Wrote the guides. Open \(page.absoluteString)")
            }
            try await GuideServer(port: port ?? 0).run { port in
                Terminal.say("Open http://127.0.0.1:\(port)/#/guides (press Ctrl-C to stop)")
            }
        } catch {
            Terminal.printError("wiber: \(error)")
            throw ExitCode(1)
        }
    }
}
