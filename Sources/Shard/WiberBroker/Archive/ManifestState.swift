import WiberBackup
import WiberBase
import WiberShardContext

/// A leader's record of a topic's newest manifest, and of the objects that it makes unnecessary.
///
/// An object is garbage if it is older than a stored manifest that does not name it. No upload is
/// in progress when a manifest is written, so this holds even for a deposed leader
/// (docs/design/backups.md#the-archive).
struct ManifestState {
    /// The longest time for which a replaced object stays readable.
    private static let graceMax = Instant.Span.seconds(30)

    /// The newest manifest of this leader, without its consumers, and the entry that it reflects.
    private(set) var stored: (name: ArchiveName, manifest: ArchiveManifest, asOf: LogIndex)?
    /// The time at which that manifest was stored.
    private(set) var storedAt = Instant.zero
    /// The entry up to which the objects of that manifest have no deleted message.
    private(set) var cleanThrough = LogIndex.zero
    /// The same for all objects of the topic, because the replaced ones are deleted.
    private(set) var collectedThrough = LogIndex.zero
    /// The objects that this leader has begun to upload since then.
    private var begun: [ArchiveName] = []
    /// The objects that may be garbage, or `nil` if only a listing can tell.
    private var candidates: [ArchiveName]?
    private var collectAt = Instant.distantFuture
    private var listAt = Instant.zero
    /// The borrowed folders whose holds this leader has given up.
    private var released: [String] = []

    /// Notes an upload, which leaves an object behind even if it fails.
    mutating func willUpload(_ name: ArchiveName) {
        // Without a manifest, the next collection lists the folder in any case.
        if stored != nil { begun.append(name) }
        if begun.count > 4_096 { (begun, candidates) = ([], nil) }
    }

    /// Notes a failed upload, whose parts only a listing finds.
    mutating func uploadFailed() { candidates = nil }

    mutating func didStore(
        _ manifest: ArchiveManifest,
        as name: ArchiveName,
        asOf: LogIndex,
        cleanThrough: LogIndex,
        _ settings: ArchiveSettings,
        now: Instant
    ) {
        if let stored {
            candidates? +=
                begun + stored.manifest.ranges.lazy.filter { $0.messages > 0 }.map(\.name)
        }
        begun = [name]
        stored = (name, manifest, asOf)
        stored?.manifest.consumers = []
        (storedAt, self.cleanThrough) = (now, cleanThrough)
        // Reads that were planned before the manifest, also on other replicas, may still finish.
        let half = Instant.Span(nanoseconds: settings.interval.nanoseconds / 2)
        collectAt = now + min(half, Self.graceMax)
    }

    /// Returns the job that gives up holds or deletes the garbage, if one is due.
    func collection(in folder: @autoclosure () -> String, now: Instant) -> ArchiveJob? {
        guard collectAt <= now, let stored else { return nil }
        let lenders = stored.manifest.configuration.borrowed.folders.enumerated()
        let unused = lenders.filter { index, lender in
            !released.contains(lender)
                && !stored.manifest.ranges.contains {
                    $0.name.lender == index + 1 && $0.messages > 0
                }
        }
        guard unused.isEmpty else {
            return .release(folder: folder(), lenders: unused.map(\.element))
        }
        return .collect(
            folder: folder(),
            manifest: stored.name,
            kept: stored.manifest.ranges,
            candidates: listAt <= now ? nil : candidates
        )
    }

    mutating func didRelease(_ lenders: [String]) { released += lenders }

    /// Schedules the next collection, after one that began at `start`.
    mutating func didCollect(
        since start: Instant,
        isDone: Bool,
        _ settings: ArchiveSettings,
        now: Instant
    ) {
        guard isDone else {
            (candidates, collectAt) = (nil, now + settings.retryDelayMax)
            return
        }
        if candidates == nil || listAt <= start { listAt = now + settings.listInterval }
        (candidates, collectAt, collectedThrough) = ([], listAt, cleanThrough)
    }
}
