import ArgumentParser
import WiberClient
import WiberNodeClient
import WiberTerminal

// The two forms of `guarded` differ only in `async`, which the compiler resolves by context.
// swift-format-ignore: AmbiguousTrailingClosureOverload
/// The options of every command that talks to a server.
struct ClientOptions: ParsableArguments {
    @OptionGroup private var serverOptions: ServerOptions
    @OptionGroup private var outputOptions: OutputOptions

    var server: Servers { get throws { try serverOptions.resolve() } }
    var output: OutputFormat { outputOptions.format }
    var hasUnnamedLogin: Bool { serverOptions.hasUnnamedLogin }

    /// The servers for a command that honours `--account`, which only HTTP requests can.
    var serverWithAccount: Servers { get throws { try serverOptions.resolveWithAccount() } }

    /// The servers of a second cluster, which takes the same login unless the arguments have one.
    func otherCluster(at urls: String?, authority: String?, context: String?) throws -> Servers {
        try serverOptions.resolveOther(at: urls, authority: authority, context: context)
    }

    /// Runs `body` with a client of the library, which the server shows as `wiber COMMAND`.
    func connected<Result>(
        as command: String,
        reconnects: Bool = true,
        _ body: (WiberClient) async throws -> Result
    ) async throws -> Result {
        try await WiberClient.withCommandConnection(
            server,
            name: "wiber \(command)",
            reconnects: reconnects,
            body
        )
    }

    /// Runs a command.
    ///
    /// A failure prints one line, or one JSON object, and exits with status 1.
    func guarded(_ body: () throws -> Void) throws {
        do {
            try body()
        } catch {
            throw reported(error)
        }
    }

    /// Runs an asynchronous command, and reports a failure in the same way.
    func guarded(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch {
            throw reported(error)
        }
    }

    /// Prints the failure of a client, and returns the error that ends the command.
    private func reported(_ error: any Error) -> any Error {
        guard let error = ClientError(reporting: error) else { return error }
        return output.failure(error)
    }
}
