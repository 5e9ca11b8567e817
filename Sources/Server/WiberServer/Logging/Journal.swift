import Glibc

/// Gives lines their priority if standard error is connected to systemd's journal.
///
/// The journal removes a prefix such as `<4>`, and gives all other lines the priority `info`
/// (sd-daemon(3)).
package enum Journal {
    /// A priority of syslog(3).
    package enum Priority: Int, Sendable {
        case critical = 2
        case error, warning, notice, info, debug
    }

    /// A process inherits `JOURNAL_STREAM` even if its output is redirected, so the file must match.
    private static let isConnected: Bool = {
        var file = stat()
        guard let stream = getenv("JOURNAL_STREAM"), fstat(STDERR_FILENO, &file) == 0 else {
            return false
        }
        return String(cString: stream) == "\(file.st_dev):\(file.st_ino)"
    }()

    /// Returns the text for standard error, with a prefix on each line if the journal reads it.
    package static func marked(_ text: String, _ priority: Priority) -> String {
        guard isConnected else { return text }
        let prefix = "<\(priority.rawValue)>"
        return prefix + text.replacing("\n", with: "\n" + prefix)
    }
}
