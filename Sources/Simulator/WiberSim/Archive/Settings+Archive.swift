import WiberBase
import WiberLog
import WiberShardContext

/// The settings of the seeds with tiered topics, which are so small that most reads need the archive.
extension Settings {
    /// Whether `keys` is tiered, which rules out its TTLs, rollups and limit per subject.
    var tiersKeys: Bool { archives && [.removals, .consumers, .copies].contains(scenario) }

    /// The local limits of the tiered topics.
    var localRetention: TopicConfiguration.LocalRetention {
        guard archives else { return .init() }
        guard seed % 5 != 2 else { return .init(maxAge: 2_000_000_000) }
        // No interface accepts a size of 0, so a restore would refuse it.
        return .init(maxBytes: max(1, seed % 5 * 2_048))
    }

    mutating func drawForArchive() {
        archives = true
        log.segmentSize = 4 << 10
        adaptSegmentsToNetwork()
        cleanup.trashDelay = .milliseconds(seed % 5 * 100)
        if tiersKeys { (keysMax, keysTimeToLive, keysQuota) = (nil, nil, nil) }
    }

    func archiveSettings(of machine: Machine) -> ArchiveSettings {
        var archive = ArchiveSettings()
        archive.objectBytes = 2_048 << Int(seed / 3 % 4)
        archive.pageBytes = 512 << Int(seed / 3 % 3)
        archive.cacheBytes = 65_536 << Int(seed / 3 % 5)
        archive.interval = .milliseconds(300 + seed / 3 % 7 * 400)
        (archive.retryDelay, archive.retryDelayMax) = (.milliseconds(100), .seconds(1))
        (archive.readTimeout, archive.expiryDelay) = (.seconds(2), .seconds(3))
        archive.listInterval = .seconds(6)
        // As during a rotation, a change of the leader may then replace all objects.
        if seed / 3 % 8 == 5 { archive.key = ArchiveKeyID(UInt64(machine.index % 2)) }
        return archive
    }
}
