import Foundation
import Logging
import Synchronization
import WiberShardContext

/// The IANA time zones of schedules, from the machine's files or else from Foundation
/// (docs/design/jobs.md#overlaps-and-time-zones).
///
/// A zone's file is read at its first use, and again by ``refresh()``.
final class TimeZones: Sendable {
    /// The folder in which the C library looks for zone files.
    static var systemFolder: String {
        ProcessInfo.processInfo.environment["TZDIR"].flatMap { $0.isEmpty ? nil : $0 }
            ?? "/usr/share/zoneinfo"
    }

    private let folder: ZoneFolder
    private let logger: Logger
    /// The files of the zones that have been used, and the folder's version.
    ///
    /// Names without a file are not kept, because clients can invent any number of them.
    private let rules: Mutex<(files: [String: ZoneFolder.File], version: String?)>

    /// Reads the version of the files in a folder, which blocks.
    init(folder path: String = systemFolder, logger: Logger) {
        folder = ZoneFolder(path: path)
        self.logger = logger
        rules = Mutex(([:], folder.version))
    }

    /// The shard's access to the rules.
    var source: TimeZoneSource {
        var source = TimeZoneSource()
        source.offset = { [self] in offset(of: $0, at: $1) }
        source.version = { [self] in version }
        return source
    }

    /// Looks for new files each minute, until the task is cancelled.
    func run() async {
        while (try? await Task.sleep(for: .seconds(60))) != nil {
            _ = try? await GuestNode.blocking { self.refresh() }
        }
    }

    /// Reads the version and the files of all used zones again, which blocks.
    func refresh() {
        let previous: String = version
        for name in rules.withLock({ Array($0.files.keys) }) { load(name) }
        let found: String? = folder.version
        rules.withLock { $0.version = found }
        guard version != previous else { return }
        logger.info("time zone rules reloaded", metadata: ["version": "\(version)"])
    }

    private var version: String {
        let (files, version) = rules.withLock { $0 }
        guard let version else { return "\(TimeZone.timeZoneDataVersion) (built in)" }
        return version + (files.values.contains(where: \.isDamaged) ? " (damaged)" : "")
    }

    @discardableResult
    private func load(_ name: String) -> ZoneFolder.File? {
        let file: ZoneFolder.File? = folder.file(of: name)
        let previous: ZoneFolder.File? = rules.withLock { rules in
            defer { rules.files[name] = file }
            return rules.files[name]
        }
        if file?.isDamaged == true, previous?.isDamaged != true {
            logger.warning(
                "a time zone file is damaged, so its zone uses built-in rules: reinstall tzdata",
                metadata: ["file": "\(folder.path)/\(name)"]
            )
        }
        return file
    }

    private func offset(of name: String, at time: Int) -> Int? {
        guard name != "UTC" else { return 0 }
        guard Self.isValid(name) else { return nil }
        let file: ZoneFolder.File? = rules.withLock { $0.files[name] } ?? load(name)
        return file?.rules?.offset(at: time)
            ?? TimeZone(identifier: name)?.secondsFromGMT(
                for: Date(timeIntervalSince1970: Double(time))
            )
    }

    private static func isValid(_ name: String) -> Bool {
        guard (1...64).contains(name.utf8.count), name.first?.isLetter == true,
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/_+-".contains($0)) })
        else { return false }
        // Foundation also accepts offsets such as GMT+2, which other servers would refuse.
        return name.contains("/") || !name.contains { $0 == "+" || $0 == "-" }
    }
}
