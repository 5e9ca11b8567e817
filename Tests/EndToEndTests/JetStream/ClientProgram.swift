import Foundation
import Testing

/// A running JetStream client in Python, C or Go, and what it has reported so far.
///
/// `jetstream/jetstream_py.py` describes the roles and their output.
final class ClientProgram {
    /// A client library.
    enum Library: String, CaseIterable {
        case python, c, go

        /// The command for the library's program, which `./dev` builds.
        var command: [String] {
            switch self {
            case .python: Python.script("wibertests.jetstream.jetstream_py")
            case .c: [Settings.projectRoot.appending(path: ".build/clients/jetstream_c").path]
            case .go: [Settings.projectRoot.appending(path: ".build/clients/jetstream_go").path]
            }
        }
    }

    /// A message as the program saw it.
    struct Stored: Hashable {
        let sequence: Int
        /// The payload, which counts the published messages from 1.
        let number: Int
    }

    /// The ways to consume.
    static let consumerRoles = ["pull", "push", "ordered"]

    let role: String
    /// The acknowledged publishes or the deliveries, in the order of their arrival.
    private(set) var messages: [Stored] = []
    /// The sequences that arrived again after their acknowledgement was confirmed.
    private(set) var redeliveredAfterConfirmation: [Int] = []
    /// For each confirmed sequence, how many deliveries had arrived before the confirmation.
    private(set) var confirmations: [Int: Int] = [:]
    private let process: ChildProcess
    private let output: FileHandle
    private let errors: URL
    private var partialLine = ""

    /// Starts a program that connects to the first of `nodes`, and later to any of them.
    init(
        _ library: Library,
        _ role: String,
        _ argument: String,
        _ nodes: [Node],
        in folder: URL
    )
        throws
    {
        try #require(
            FileManager.default.isExecutableFile(atPath: library.command[0]),
            "no \(library.command[0]): run ./dev check --all, which makes it"
        )
        self.role = role
        let file = folder.appending(path: "\(role)-\(UUID().uuidString)")
        try Data().write(to: file)
        errors = file.appendingPathExtension("stderr")
        output = try FileHandle(forReadingFrom: file)
        let urls = nodes.map { "nats://127.0.0.1:\($0.port)" }.joined(separator: ",")
        process = try ChildProcess(
            library.command + [role, argument, urls],
            folder: folder,
            output: file,
            errors: errors
        )
    }

    /// Waits until the program has exited successfully.
    func finish() throws {
        let exit = try process.wait(within: .seconds(60))
        try readOutput()
        try #require(exit == .code(0), "\(role): \(errorText)")
    }

    /// Kills the program, and reads the rest of its output.
    func stop() throws {
        try process.end(SIGKILL)
        try readOutput()
    }

    /// Waits until the program's reports satisfy `condition`, and fails if it exits first.
    func wait(for what: String, until condition: (ClientProgram) -> Bool) throws {
        var isMet = false
        _ = try? eventually(what, within: .seconds(40)) {
            let isRunning = process.isRunning
            try readOutput()
            isMet = condition(self)
            return isMet || !isRunning
        }
        try #require(isMet, "\(role) never saw \(what), last \(messages.suffix(1)): \(errorText)")
    }

    /// Reads the lines that the program has written since the last call.
    func readOutput() throws {
        let text = partialLine + String(decoding: try output.readToEnd() ?? Data(), as: UTF8.self)
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        partialLine = String(lines.removeLast())
        for line in lines {
            let words = line.split(separator: " ")
            guard words.count == 3, let sequence = Int(words[1]), let value = Int(words[2]) else {
                throw UnexpectedReply(request: role, reply: String(line))
            }
            if words[0] == "confirmed" {
                confirmations[sequence] = confirmations[sequence] ?? messages.count + value
                continue
            }
            messages.append(Stored(sequence: sequence, number: value))
            if let arrived = confirmations[sequence], messages.count > arrived {
                redeliveredAfterConfirmation.append(sequence)
            }
        }
    }

    private var errorText: String {
        String(((try? String(contentsOf: errors, encoding: .utf8)) ?? "").suffix(2_000))
    }
}
