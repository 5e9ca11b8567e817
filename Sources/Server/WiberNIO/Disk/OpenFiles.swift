import Glibc
import Synchronization

/// An open file, which is closed when its last user releases it.
final class OpenFile: Sendable {
    let descriptor: Int32
    /// Whether the descriptor has the flag `O_NOATIME`.
    let skipsAccessTimes: Atomic<Bool> = Atomic(false)
    init(_ descriptor: Int32) { self.descriptor = descriptor }
    deinit { close(descriptor) }
}

/// The open files of a data directory, and the names of all files that are expected to exist.
final class OpenFiles: Sendable {
    private struct State {
        var files: [String: (file: OpenFile, used: UInt64)] = [:]
        /// Files that this process has opened, and has not removed or renamed since.
        var expected: Set<String> = []
        var clock: UInt64 = 0
        /// Changes with every removal and rename.
        var version: UInt64 = 0
        var changesInProgress = 0

        mutating func use(_ path: String) -> OpenFile? {
            guard let index = files.index(forKey: path) else { return nil }
            clock += 1
            files.values[index].used = clock
            return files.values[index].file
        }
    }

    private let state = Mutex(State())

    /// To be read before a file is opened, and passed to ``add(_:as:version:limit:)``.
    var version: UInt64 { state.withLock { $0.version } }

    /// The paths of the files that are expected to exist, in no order.
    var expected: [String] { state.withLock { Array($0.expected) } }

    /// The open files, in no order.
    var all: [(path: String, file: OpenFile)] {
        state.withLock { $0.files.map { ($0.key, $0.value.file) } }
    }

    /// Whether a file is expected to exist.
    ///
    /// No file is while names are being changed.
    func isExpected(_ path: String) -> Bool {
        state.withLock { $0.changesInProgress == 0 && $0.expected.contains(path) }
    }

    /// The open file of a path, which then counts as recently used.
    func use(_ path: String) -> OpenFile? { state.withLock { $0.use(path) } }

    /// Like ``use(_:)``, but returns `nil` instead of waiting for a thread that closes a file.
    func useIfAvailable(_ path: String) -> OpenFile? {
        state.withLockIfAvailable { $0.use(path) }.flatMap(\.self)
    }

    /// The open file of a path, without counting as a use.
    func peek(_ path: String) -> OpenFile? { state.withLock { $0.files[path]?.file } }

    /// Keeps a file open, unless it may have lost its name since `version`.
    func add(_ file: OpenFile, as path: String, version: UInt64, limit: Int) {
        var excess = state.withLock { state in
            guard state.version == version else { return 0 }
            state.clock += 1
            state.files[path] = (file, state.clock)
            state.expected.insert(path)
            return state.files.count - limit
        }
        while excess > 0, closeOldest() { excess -= 1 }
    }

    /// Releases the least recently used file, and returns whether there was one.
    func closeOldest() -> Bool {
        let removed: OpenFile? = state.withLock { state in
            guard let oldest = state.files.min(by: { $0.value.used < $1.value.used }) else {
                return nil
            }
            return state.files.removeValue(forKey: oldest.key)?.file
        }
        return removed != nil
    }

    /// Runs a system call that removes or renames files, and returns its `errno`, or 0.
    func changing(_ paths: [String], _ call: () -> Int32) -> Int32 {
        forget(paths, changes: 1)
        let code = call() == 0 ? 0 : errno
        forget(paths, changes: -1)
        return code
    }

    private func forget(_ paths: [String], changes: Int) {
        state.withLock { state in
            for path in paths {
                state.files[path] = nil
                state.expected.remove(path)
            }
            state.version += 1
            state.changesInProgress += changes
        }
    }
}
