import Logging
import Synchronization
import WiberConfig
import WiberShardContext

/// The log level and the disk limits that are in force, which may differ between nodes.
final class LocalSettings: Sendable {
    private let isVerbose: Atomic<Bool>
    private let disk: Mutex<DiskLimits>

    init(isVerbose: Bool, disk: DiskLimits) {
        self.isVerbose = Atomic(isVerbose)
        self.disk = Mutex(disk)
    }

    var logLevel: Logger.Level { isVerbose.load(ordering: .relaxed) ? .debug : .info }

    /// Adopts the settings of `file`, passes new limits to `apply`, and describes each change.
    func reload(_ file: ClusterConfiguration, apply: (DiskLimits) -> Void) -> [String] {
        let (old, oldLevel) = (disk.withLock { $0 }, logLevel)
        let new = DiskLimits(quota: file.diskQuota, reserve: file.diskReserve)
        disk.withLock { $0 = new }
        isVerbose.store(file.isVerbose, ordering: .relaxed)
        if new != old { apply(new) }
        func text(_ bytes: UInt64?) -> String { bytes.map { "\($0)" } ?? "unset" }
        let settings: [(key: String, old: String, new: String)] = [
            ("disk_quota", text(old.quota), text(new.quota)),
            ("disk_reserve", text(old.reserve), text(new.reserve)),
            ("log_level", oldLevel.rawValue, logLevel.rawValue),
        ]
        return settings.filter { $0.old != $0.new }.map { "\($0.key): \($0.old) to \($0.new)" }
    }
}
