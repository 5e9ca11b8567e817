extension Node {
    /// The option that directs a command to this node.
    var serverOption: [String] { ["--server", "nats://127.0.0.1:\(port)"] }

    /// Runs a command line, split at its spaces, against this node.
    func run(_ line: String) throws -> Command {
        try Command.wiber(line.split(separator: " ").map { String($0) } + serverOption)
    }

    /// Runs a command against this node, with arguments that may be empty or contain spaces.
    func wiber(_ arguments: String..., input: String = "") throws -> Command {
        try Command.wiber(arguments + serverOption, input: input)
    }

    /// Starts a command against this node, and does not wait for it.
    func begin(_ arguments: String...) throws -> BackgroundCommand {
        try BackgroundCommand(arguments + serverOption)
    }
}
