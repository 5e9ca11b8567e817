import Foundation
import Logging
import Synchronization
import WiberShardContext

/// The IANA time zones of schedules, from the machine's files or else from Foundation
/// (docs/design/jobs.md#overlaps-and-time-zones).
///
/// All files are read in advance. A name from a client is only a key in memory, and never a path.
final class TimeZones: Sendable {
    /// The folder in which the C library looks for zone files.
    static var systemFolder: String {
        ProcessInfo.processInfo.environment["TZDIR"].flatMap { $0.isEmpty ? nil : $0 }
            ?? "/usr/share/zoneinfo"
    }

    private let path: String
    private let logger: Logger
    private let listing = Mutex<ZoneFolder?>(nil)
    private let rules = Mutex<(zones: [String: ZoneRules], version: String)>(([:], ""))

    /// Reads the files in a folder, which blocks.
    init(folder: String = systemFolder, logger: Logger) {
        path = folder
        self.logger = logger
        refresh()
    }

    /// The shard's access to the rules.
    var source: TimeZoneSource {
        var source = TimeZoneSource()
        source.offset = { [self] in offset(of: $0, at: $1) }
        source.version = { [self] in rules.withLock { $0.version } }
        return source
    }

    /// Looks for new files each minute, until the task is cancelled.
    func run() async {
        while (try? await Task.sleep(for: .seconds(60))) != nil {
            _ = try? await GuestNode.blocking { self.refresh() }
        }
    }

    /// Reads the files again if any has changed, which blocks.
    func refresh() {
        // The listing comes first, so the next one notices a change during the reads.
        let folder = ZoneFolder(path: path)
        let previous = listing.withLock { $0 }
        guard folder != previous else { return }
        listing.withLock { $0 = folder }
        let contents = folder.load()
        let version = Self.version(of: contents)
        rules.withLock { $0 = (contents.zones, version) }
        if previous != nil {
            logger.info("time zone rules reloaded", metadata: ["version": "\(version)"])
        }
        guard let first = contents.damaged.first else { return }
        logger.warning(
            "time zone files are damaged, so their zones use built-in rules: reinstall tzdata",
            metadata: ["first": "\(path)/\(first)", "count": "\(contents.damaged.count)"]
        )
    }

    private static func version(of contents: ZoneFolder.Contents) -> String {
        guard !contents.zones.isEmpty else { return "\(TimeZone.timeZoneDataVersion) (built in)" }
        return (contents.version ?? "unknown") + (contents.damaged.isEmpty ? "" : " (damaged)")
    }

    private func offset(of name: String, at time: Int) -> Int? {
        guard name != "UTC" else { return 0 }
        guard Self.isValid(name) else { return nil }
        return rules.withLock { $0.zones[name] }?.offset(at: time)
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
