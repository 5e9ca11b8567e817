import TestDisk
import WiberBase

@testable import WiberLog

/// A data directory with every structure that can be damaged, and the expected result of opening
/// it.
///
/// It has three groups, several terms and hard states that were written many times. Its WAL has
/// reused files, batches of several groups, closing batches, and tails that a later term replaced.
/// It has an active segment, and closed ones with sparse indexes and a configuration.
struct Fixture {
    /// How the write-ahead log ends.
    enum End: CaseIterable {
        /// With a closing batch, so that nothing may be lost.
        case proven
        /// With a batch that is not recorded as durable, which is the only one that may be
        /// discarded.
        case open
    }

    /// The dimensions of a fixture.
    struct Size {
        var walFileSize: Int
        /// The number of chunks in each batch that moves to segments.
        var chunks: Int
        /// The number of batches that stay in the write-ahead log.
        var rounds: Int
        var segmentSize: Int

        /// The maximum payload of a message, in bytes.
        var payloadMax: Int
        /// Whether startup may rely on other replicas.
        var hasReplicas = false

        /// A fixture with 64 KiB of batches to replay.
        ///
        /// The last batch must not start a file. Otherwise a start that discards it would create
        /// one more file than ``before`` has.
        static let full = Size(
            walFileSize: 44 << 10,
            chunks: 3,
            rounds: 8,
            segmentSize: 6 << 10,
            payloadMax: 300
        )
        /// A fixture that a debug build can open tens of thousands of times a minute.
        static let short = Size(
            walFileSize: 20 << 10,
            chunks: 1,
            rounds: 2,
            segmentSize: 512,
            payloadMax: 24
        )
    }

    /// The state after a start.
    struct Start {
        var contents: Contents
        var committed: [GroupID: LogIndex]
        var files: [String: [UInt8]]
        var recovery: Recovery
    }

    /// The location of a batch that replay needs.
    struct BatchLocation {
        var path: String
        var range: Range<Int>
    }

    private let size: Size
    /// The contents of every file, by path.
    let files: [String: [UInt8]]
    /// The result of an undamaged start.
    let intact: Start
    /// The result of a start if the last batch had never been written.
    let before: Start
    /// The batches that replay needs, in order, through the end of the log.
    let batches: [BatchLocation]
    /// The WAL files that the superblock counts.
    ///
    /// One more empty file may exist.
    let logFiles: Set<String>

    init(_ end: End, _ size: Size) throws {
        var writer = FixtureWriter(
            try LogDriver(MemoryDisk(), seed: 41, options: size.options),
            size
        )
        try writer.fillSegments()
        for round in 0..<size.rounds { try writer.write(round) }
        try writer.writeClosingBatch()
        let last = writer.driver.disk.afterProcessCrash()
        if end == .open { try writer.writeLast() }
        // The last job writes hard states first, so they survive even if its batch does not.
        last.set("hard", writer.driver.disk.bytes("hard"))
        // The process ended before it could mark the last batch.
        writer.driver.disk.set(DurableMark.path, last.bytes(DurableMark.path))
        self.size = size
        files = Self.files(writer.driver.disk)
        intact = try Self.start(files, size)
        before = try Self.start(Self.files(last), size)
        batches = try Self.batches(writer.driver)
        let fileCount = writer.driver.store.writer.superblock.walFileCount
        logFiles = Set((1...fileCount).map(WALFile.path))
    }

    func open(_ disk: any Disk) throws(LogError) -> (LogStore, Recovery) {
        try LogStore.open(disk, options: size.startOptions, identity: LogDriver.identity)
    }

    private static func start(_ files: [String: [UInt8]], _ size: Size) throws -> Start {
        let disk = CopyOnWriteDisk(files)
        let (store, recovery) = try LogStore.open(
            disk,
            options: size.startOptions,
            identity: LogDriver.identity
        )
        let ends = recovery.groups.map { ($0.id, $0.segmentEnd) }
        return Start(
            contents: Contents(store, recovery, disk) { _ in },
            committed: Dictionary(uniqueKeysWithValues: ends),
            files: disk.all,
            recovery: recovery
        )
    }

    private static func files(_ disk: MemoryDisk) -> [String: [UInt8]] {
        Dictionary(uniqueKeysWithValues: disk.paths.map { ($0, disk.bytes($0)) })
    }

    private static func batches(_ driver: LogDriver) throws -> [BatchLocation] {
        let block = driver.store.writer.superblock
        var scan = WALScan(driver.disk, salt: block.salt, fileCount: block.walFileCount)
        try scan.run()
        let batches = try scan.chain().batches
        return batches.map {
            BatchLocation(path: $0.file.path, range: $0.offset..<$0.offset + $0.header.paddedLength)
        }
    }
}

extension Fixture.Size {
    var options: LogOptions {
        var options = LogDriver.options
        options.firstWALFileSize = walFileSize - WALFile.blockSize
        options.walFileSize = walFileSize
        options.segmentSize = segmentSize
        options.sparseInterval = segmentSize / 3
        options.flushThreshold = 1 << 10
        options.retainedBytes = 0
        return options
    }

    /// Startup creates smaller files, to keep the tests fast.
    var startOptions: LogOptions {
        var options = self.options
        options.walFileSize = 8 << 10
        options.hasReplicas = hasReplicas
        return options
    }
}
