import ArgumentParser
import Foundation
import Glibc
import WiberTerminal

/// The command `wiber demo`.
struct DemoCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "demo",
        abstract: "Watch a feature at work on a temporary cluster.",
        subcommands: [
            FailoverDemo.self, StorageDemo.self, DedupDemo.self, JobsDemo.self, TimeDemo.self,
        ]
    )

    /// Standard output is closed or full.
    private struct OutputFailure: Error, CustomStringConvertible {
        var description: String { "Cannot write to standard output. The output is incomplete." }
    }

    /// Runs a demo on a temporary cluster, and turns a failure into a message and an exit status.
    static func perform(
        environments: [[String: String]] = [[:], [:], [:]],
        settings: String,
        _ body: @escaping @Sendable (TemporaryCluster) async throws -> Void
    ) async throws {
        do {
            try await TemporaryCluster.run(environments: environments, settings: settings, body)
        } catch {
            Terminal.printError("wiber: \(error)")
            if case TemporaryCluster.Failure.interrupted = error { throw ExitCode(130) }
            throw ExitCode(1)
        }
        Terminal.say("The nodes are stopped, and their data is removed.")
    }

    /// Prints the paragraph that begins a step, after the reader has had time for the last step.
    static func step(_ text: String) throws {
        pause(seconds: 2)
        try say(text)
    }

    /// Waits only if a person is watching, that is, if standard output is a terminal.
    static func pause(seconds: Double) {
        if isatty(STDOUT_FILENO) == 1 { Thread.sleep(forTimeInterval: seconds) }
    }

    /// Prints a paragraph.
    ///
    /// Unlike `Terminal.say`, it throws on failure, so that the cluster is still removed.
    static func say(_ text: String) throws {
        do {
            try FileHandle.standardOutput.write(contentsOf: Data((text + "\n\n").utf8))
        } catch {
            throw OutputFailure()
        }
    }
}
