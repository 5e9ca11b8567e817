import CWiber
import Glibc
import Logging
import WiberNIO

/// Writes the result of `/healthz` to a file every second, for a container's health check.
///
/// The first line is `ok`, or the reason why the node is not ready. A reader needs no HTTP port,
/// certificate or password, and recognizes a stuck process by the file's age.
struct HealthFile: Sendable {
    let path: String
    let host: ShardHost
    let logger: Logger

    /// Writes the file until the task is cancelled.
    func run() async {
        let file = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0o644)
        guard file >= 0 else {
            logger.warning(
                "cannot write the health file: set WIBER_HEALTH_FILE to a writable path",
                metadata: ["path": "\(path)", "why": "\(String(cString: strerror(errno)))"]
            )
            return
        }
        defer { close(file) }
        repeat {
            // The nodes of a demo inherit the variable, and must not report for the server.
            guard wiber_lock(file) == 0 else { continue }
            let line = (await Health(of: host).problem(.healthy) ?? "ok") + "\n"
            let count = pwrite(file, line, line.utf8.count, 0)
            ftruncate(file, max(count, 0))
        } while (try? await Task.sleep(for: .seconds(1))) != nil
    }
}
