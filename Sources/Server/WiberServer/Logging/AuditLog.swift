import Dispatch
import Synchronization
import WiberHTTP

/// Writes administrative actions and logins to `audit.log` as JSON lines, and never blocks.
final class AuditLog: Sendable {
    private let file: OpenLogFile
    private let queue = DispatchQueue(label: "log to audit.log")
    private let quota = Mutex(AuditQuota())
    private let backlog = Mutex(AuditBacklog())

    /// Opens the file, and creates `directory` if necessary.
    init(directory: String, rotation: LogRotation = LogRotation()) throws(LogFileError) {
        let path = directory + "/audit.log"
        let retention = AuditRetention(path: path + ".kept", bytesMax: rotation.sizeMax / 2)
        var rotation = rotation
        rotation.willDelete = { retention.absorb($0)?.line ?? [] }
        file = try OpenLogFile(path: path, directory: directory, rotation: rotation)
    }

    func write(_ record: AuditRecord) {
        quota.withLock { enqueue($0.admit(record, at: .now)) }
    }

    /// Reopens the file asynchronously, and passes any error to `failed`.
    func reopen(failed: @escaping @Sendable (LogFileError) -> Void) {
        queue.async { [file] in file.reopen().map(failed) }
    }

    /// Reports the suppressed records, and waits until everything is written.
    func flush(until deadline: DispatchTime = .now() + 1) {
        quota.withLock { enqueue($0.endPeriod()) }
        let isDone = DispatchSemaphore(value: 0)
        queue.async { isDone.signal() }
        _ = isDone.wait(timeout: deadline)
    }

    private func enqueue(_ records: [AuditRecord]) {
        let isFirst = backlog.withLock { backlog in
            let wasEmpty = backlog.isEmpty
            for record in records { backlog.add(record) }
            return wasEmpty && !backlog.isEmpty
        }
        if isFirst { queue.async { [self] in file.write(backlog.withLock { $0.take() }) } }
    }
}
