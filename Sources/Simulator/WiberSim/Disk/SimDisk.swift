import WiberBase
package import WiberLog

/// A simulated disk with four distinct kinds of fault.
///
/// A process crash leaves the page cache intact. A failed sync marks pages clean without writing
/// them. A power cut loses, tears and reorders unsynced writes. Bit rot changes synced bytes.
///
/// SAFETY: the simulator runs in one thread, and each disk is used only by the machine that owns
/// it.
package final class SimDisk: Disk, @unchecked Sendable {
    /// A directory change that may not be durable yet.
    private enum NameChange {
        case link(String, SimFile)
        case unlink(String)
        case rename(String, to: String)

        var path: String {
            switch self {
            case .link(let path, _), .unlink(let path), .rename(_, let path): path
            }
        }
    }

    /// The reason in the error of an injected, transient fault.
    static let fault = "a simulated fault"

    private static let slash = UInt8(ascii: "/")

    private var names: [String: SimFile] = [:]
    private var durableNames: [String: SimFile] = [:]
    private var pending: [NameChange] = []
    private var directories: Set<String> = [""]
    private var random: RandomSource
    /// The number of mutating calls so far.
    private(set) var operations = 0
    private(set) var syncs = 0
    /// The WAL file that was written last.
    private(set) var newestWAL: String?
    /// The value of ``operations`` at which the process crashes in the middle of a call.
    private var crashAt: Int?
    /// Whether the process has crashed during a call.
    ///
    /// All later calls fail.
    private(set) var isDead = false
    /// The next sync fails.
    var failsNextSync = false
    /// Whether creating or growing a file fails with `ENOSPC`.
    var isFull = false
    /// Reads of this file fail until the machine restarts.
    var unreadable: String?
    /// The bytes read from each file since the log was opened; `nil` unless a checker counts them.
    var bytesRead: [String: Int]?

    package init(seed: UInt64) { random = RandomSource(seed: seed) }

    // MARK: Disk

    package func list(_ directory: String) throws(DiskError) -> [String] {
        let prefix = directory.isEmpty ? "" : directory + "/"
        var found: Set<String> = []
        for path in Array(directories) + names.keys
        where path.hasPrefix(prefix) && path.utf8.count > prefix.utf8.count {
            let rest = path.utf8.dropFirst(prefix.utf8.count)
            found.insert(String(Substring(rest.prefix { $0 != Self.slash })))
        }
        return found.sorted()
    }

    package func size(_ path: String) throws(DiskError) -> Int? { names[path]?.bytes.count }

    package func read(_ path: String, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        guard let file = names[path], path != unreadable else { throw Self.error("read", path, 5) }
        let bytes = file.read(at: offset, count: count)
        bytesRead?[path, default: 0] += bytes.count
        return bytes
    }

    /// Misses a quarter of the time, without a random number that would change all later faults.
    package func readCached(_ path: String, at offset: Int, count: Int) -> [UInt8]? {
        guard (offset / 4_096 + operations) % 4 != 0, path != unreadable else { return nil }
        return names[path]?.read(at: offset, count: count)
    }

    package func create(_ path: String) throws(DiskError) {
        guard names[path] == nil else { return }
        try requireDirectory(Self.parent(of: path), "create", path)
        let isCut = try begin("create", path, needsSpace: true)
        link(path, SimFile(zeros: 0))
        if isCut { throw Self.error("create", path, 5) }
    }

    package func write(
        _ path: String,
        at offset: Int,
        _ bytes: UnsafeRawBufferPointer
    ) throws(DiskError) {
        let file = names[path]
        let grows = offset + bytes.count > file?.bytes.count ?? 0
        let isCut = try begin("write", path, needsSpace: grows)
        guard let file else { throw Self.error("write", path, 2) }
        if path.utf8.starts(with: "wal/".utf8) { newestWAL = path }
        let count = isCut ? random.index(below: bytes.count + 1) : bytes.count
        file.write(UnsafeRawBufferPointer(rebasing: bytes[..<count]), at: offset)
        if isCut { throw Self.error("write", path, 5) }
    }

    package func createZeroed(_ path: String, size: Int) throws(DiskError) {
        try requireDirectory(Self.parent(of: path), "create", path)
        let isCut = try begin("create", path, needsSpace: true)
        link(path, SimFile(zeros: isCut ? size / 2 : size))
        if isCut { throw Self.error("create", path, 5) }
    }

    package func truncate(_ path: String, to size: Int) throws(DiskError) {
        try require(path, "truncate")
        try change("truncate", path) { names[path]?.truncate(to: size) }
    }

    package func sync(_ path: String) throws(DiskError) {
        if failsNextSync, let file = names[path] {
            failsNextSync = false
            file.failSync()
            throw Self.error("sync", path, 5)
        }
        try require(path, "sync")
        syncs += 1
        try change("sync", path) { names[path]?.sync() }
    }

    package func syncDirectory(_ path: String) throws(DiskError) {
        try requireDirectory(path[...], "sync directory", path)
        try change("sync directory", path) {
            pending.removeAll { change in
                guard Self.parent(of: change.path) == path else { return false }
                Self.apply(change, to: &durableNames)
                return true
            }
        }
    }

    package func rename(_ path: String, to other: String) throws(DiskError) {
        try require(path, "rename")
        try change("rename", path) {
            names[other] = names.removeValue(forKey: path)
            pending.append(.rename(path, to: other))
        }
    }

    package func remove(_ path: String) throws(DiskError) {
        try require(path, "remove")
        try change("remove", path) {
            names[path] = nil
            pending.append(.unlink(path))
        }
    }

    package func makeDirectory(_ path: String) throws(DiskError) {
        try requireDirectory(Self.parent(of: path), "make", path)
        try change("make", path) { directories.insert(path) }
    }

    package func removeDirectory(_ path: String) throws(DiskError) {
        try change("remove", path) {
            if !names.keys.contains(where: { $0.hasPrefix(path + "/") }) {
                directories.remove(path)
            }
        }
    }

    package func syncAll() throws(DiskError) {
        try change("sync", "") {
            for file in names.values { file.sync() }
            durableNames = names
            pending = []
        }
    }

    // MARK: Helpers

    /// Fails with `ENOENT` if the file does not exist.
    private func require(_ path: String, _ what: String) throws(DiskError) {
        guard isDead || names[path] != nil else { throw Self.error(what, path, 2) }
    }

    private func requireDirectory(
        _ directory: Substring,
        _ what: String,
        _ path: String
    ) throws(DiskError) {
        guard isDead || directories.contains(String(directory)) else {
            throw Self.error(what, path, 2)
        }
    }

    private static func parent(of path: String) -> Substring {
        path.utf8.lastIndex(of: slash).map { path[..<$0] } ?? ""
    }

    /// Counts a mutating call.
    ///
    /// - Returns: Whether the process crashes in the middle of the call.
    private func begin(
        _ what: String,
        _ path: String,
        needsSpace: Bool = false
    ) throws(DiskError) -> Bool {
        guard !isDead else { throw Self.error(what, path, 5) }
        guard !isFull || !needsSpace else { throw Self.error(what, path, 28) }
        operations += 1
        guard operations == crashAt else { return false }
        isDead = true
        return true
    }

    private func change(_ what: String, _ path: String, _ body: () -> Void) throws(DiskError) {
        guard try !begin(what, path) else { throw Self.error(what, path, 5) }
        body()
    }

    private func link(_ path: String, _ file: SimFile) {
        names[path] = file
        pending.append(.link(path, file))
    }

    private static func apply(_ change: NameChange, to names: inout [String: SimFile]) {
        switch change {
        case .link(let path, let file): names[path] = file
        case .unlink(let path): names[path] = nil
        case .rename(let path, let other):
            if let file = names.removeValue(forKey: path) { names[other] = file }
        }
    }

    private static func error(_ what: String, _ path: String, _ code: Int32) -> DiskError {
        let reason =
            switch code {
            case 2: "no such file or directory"
            case 28: "no space left on the simulated disk"
            default: fault
            }
        return DiskError(operation: what, path: path, code: code, reason: reason)
    }

    // MARK: Faults

    /// Schedules a crash during one of the next `calls` mutating calls.
    func crash(within calls: Int) { crashAt = operations + 1 + random.index(below: calls) }

    /// Fails all further calls, because the process is terminating with an error.
    func die() { isDead = true }

    /// Resets the faults that last for one process.
    ///
    /// Unsynced writes stay in the page cache.
    func processEnded() {
        crashAt = nil
        isDead = false
        failsNextSync = false
        unreadable = nil
    }

    /// Cuts the power, which may lose any unsynced change.
    ///
    /// Directory changes usually survive in order, as with a journal, and sometimes in any
    /// combination. A rename is atomic.
    func cutPower(tearingChanges: Bool = false) {
        let isOrdered = random.chance(perMille: 700)
        let kept = random.index(below: pending.count + 1)
        for (position, change) in pending.enumerated() {
            let isKept = isOrdered ? position < kept : random.chance(perMille: 500)
            if isKept { Self.apply(change, to: &durableNames) }
        }
        pending = []
        names = durableNames
        for path in names.keys.sorted() {
            names[path]?.cutPower(&random, tearingChanges: tearingChanges)
            // A file that reappears also restores its removed parent directories.
            var directory = Self.parent(of: path)
            while directories.insert(String(directory)).inserted {
                directory = Self.parent(of: String(directory))
            }
        }
        processEnded()
    }

    /// The paths of all files, sorted.
    package var paths: [String] { names.keys.sorted() }

    package func file(_ path: String) -> SimFile? { names[path] }

    /// Deletes a file and its directory entry durably, without the process noticing.
    func lose(_ path: String) {
        names[path] = nil
        durableNames[path] = nil
        pending.removeAll { $0.path == path }
    }

    /// The files and directories of a disk, as the page cache shows them.
    struct Contents {
        fileprivate let files: [String: [UInt8]]
        fileprivate let directories: Set<String>
    }

    var contents: Contents { Contents(files: names.mapValues(\.bytes), directories: directories) }

    /// Replaces the disk with a copy that was made earlier.
    func restore(_ contents: Contents) {
        wipe()
        directories = contents.directories
        for (path, bytes) in contents.files {
            let file: SimFile = SimFile(zeros: bytes.count)
            file.corrupt(at: 0, bytes)
            names[path] = file
        }
        durableNames = names
    }

    /// Replaces the disk with an empty one.
    func wipe() {
        names = [:]
        durableNames = [:]
        pending = []
        directories = [""]
        processEnded()
    }
}
