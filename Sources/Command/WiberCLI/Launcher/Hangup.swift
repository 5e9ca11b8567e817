import Glibc

/// Distinguishes the SIGHUP of a closed terminal from a request to reload.
struct Hangup: Sendable {
    /// The standard streams that were terminals at the start.
    private let terminals = [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO].filter { isatty($0) == 1 }

    /// Whether the terminal has been closed, after which `isatty` fails.
    var isTerminalClosed: Bool { terminals.contains { isatty($0) != 1 } }

    /// Discards further output to the terminal, because a failed write would end the process.
    func detach() {
        let null = open("/dev/null", O_RDWR | O_CLOEXEC)
        guard null >= 0 else { return }
        for descriptor in terminals { dup2(null, descriptor) }
        close(null)
    }
}
