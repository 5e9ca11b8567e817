import Foundation
import Glibc

/// The binary, running with a pseudo-terminal as its standard input, output and error.
final class PseudoTerminal {
    let process: ChildProcess
    private let controller: Int32
    /// Kept open, so that the output stays readable after the process has exited.
    private let device: Int32
    private var received: [UInt8] = []

    init(_ arguments: [String]) throws {
        var controller: Int32 = 0
        var device: Int32 = 0
        guard openpty(&controller, &device, nil, nil, nil) == 0, let name = ttyname(device),
            fcntl(controller, F_SETFL, O_NONBLOCK) == 0, fcntl(controller, F_SETFD, FD_CLOEXEC) == 0
        else { throw SystemError(call: "openpty") }
        let path = URL(filePath: String(cString: name))
        self.controller = controller
        self.device = device
        process = try ChildProcess(
            [try Settings.binary()] + arguments,
            folder: FileManager.default.temporaryDirectory,
            input: path,
            output: path,
            errors: path
        )
    }

    deinit {
        close(device)
        close(controller)
    }

    /// The output up to the last ``waitFor(_:)``.
    var screen: String { String(decoding: received, as: UTF8.self) }

    /// Waits until the terminal has shown `text`.
    func waitFor(_ text: String) throws {
        try eventually("the terminal shows \(text)") {
            var buffer = [UInt8](repeating: 0, count: 4_096)
            let count = read(controller, &buffer, buffer.count)
            received += buffer.prefix(max(0, count))
            guard screen.contains(text) else {
                throw UnexpectedReply(request: "the terminal", reply: screen)
            }
            return true
        }
    }

    /// Waits until the process has exited, and returns all that it has shown.
    func finalScreen() throws -> String {
        try eventually("the command exits") {
            let isRunning = process.isRunning
            var buffer = [UInt8](repeating: 0, count: 4_096)
            while case let count = read(controller, &buffer, buffer.count), count > 0 {
                received += buffer.prefix(count)
            }
            return !isRunning
        }
        return screen.replacing("\r\n", with: "\n")
    }

    /// Closes the terminal, and sends the SIGHUP that a shell would pass on.
    func hangUp() {
        // The descriptor stays valid for `deinit`.
        let null = open("/dev/null", O_RDWR | O_CLOEXEC)
        dup2(null, controller)
        close(null)
        process.signal(SIGHUP)
    }

    func type(_ text: String) throws {
        guard write(controller, text, text.utf8.count) == text.utf8.count else {
            throw SystemError(call: "write to the terminal")
        }
    }
}
