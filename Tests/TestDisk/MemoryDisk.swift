import Synchronization
import WiberBase
package import WiberLog

/// An in-memory disk that models three distinct failures.
///
/// After a process crash, the page cache survives. After a failed sync, the pages look clean but
/// the disk has the old bytes. After a power cut, any subset of the unsynced blocks survives.
package final class MemoryDisk: Disk {
    /// A failure that can be injected into an operation.
    package enum Fault {
        /// The process dies during the operation.
        case crash
        /// A sync fails and its pages are marked clean (Rebello 2020).
        case failedSync
    }

    private struct Node {
        var cache: [UInt8] = []
        var durable: [UInt8] = []
        /// Blocks that are in the page cache, and may not be on the disk.
        var dirty: Set<Int> = []
    }

    private struct State {
        var nodes: [Node] = []
        var names: [String: Int] = [:]
        var durableNames: [String: Int] = [:]
        var directories: Set<String> = [""]
        var operations = 0
        var syncs = 0
        var writes = 0
        var bytesRead = 0
        var topicBytesRead = 0
        var directorySyncs = 0
        var faultAt: Int?
        var fault = Fault.crash
        var isDead = false
        /// The number of the operation that fails partway with ENOSPC.
        var fullAt: Int?
        /// Whether every file creation fails with ENOSPC.
        var isFull = false
        /// Whether every read fails.
        var isUnreadable = false
        var random = RandomSource(seed: 1)
    }

    package static let block = 512
    private let state: Mutex<State>

    package init() { state = Mutex(State()) }
    private init(_ state: sending State) { self.state = Mutex(state) }

    // MARK: Test controls

    package var operations: Int { state.withLock { $0.operations } }
    package var syncs: Int { state.withLock { $0.syncs } }
    package var writes: Int { state.withLock { $0.writes } }
    /// The total number of bytes that reads have requested.
    package var bytesRead: Int { state.withLock { $0.bytesRead } }
    /// The part of ``bytesRead`` that came from the directories of topics.
    package var topicBytesRead: Int { state.withLock { $0.topicBytesRead } }
    package var directorySyncs: Int { state.withLock { $0.directorySyncs } }
    package var paths: [String] { state.withLock { $0.names.keys.sorted() } }

    /// Injects a fault into the given operation, counted from 1, and fails all later ones.
    package func fail(at operation: Int, _ fault: Fault, seed: UInt64) {
        state.withLock {
            $0.faultAt = operation
            $0.fault = fault
            $0.random = RandomSource(seed: seed)
        }
    }

    /// Makes one operation fail with ENOSPC, where 1 is the next operation.
    package func fillUp(at operation: Int) {
        state.withLock { $0.fullAt = $0.operations + operation }
    }

    /// Sets whether every file creation fails with ENOSPC.
    package func setFull(_ isFull: Bool) { state.withLock { $0.isFull = isFull } }

    /// Sets whether every read fails.
    package func setUnreadable(_ isUnreadable: Bool) {
        state.withLock { $0.isUnreadable = isUnreadable }
    }

    package func bytes(_ path: String) -> [UInt8] {
        state.withLock { state in state.names[path].map { state.nodes[$0].cache } ?? [] }
    }

    package func set(_ path: String, _ bytes: [UInt8]) {
        state.withLock { state in
            guard let node = state.names[path] else { return }
            state.nodes[node].cache = bytes
            state.nodes[node].durable = bytes
        }
    }

    /// The disk after a process crash, with the page cache intact but still not durable.
    package func afterProcessCrash() -> MemoryDisk {
        MemoryDisk(
            state.withLock { state in
                var next = State()
                next.nodes = state.nodes
                next.names = state.names
                next.durableNames = state.durableNames
                next.directories = state.directories
                return next
            }
        )
    }

    /// The disk after a power cut, which may lose each unsynced block and directory entry.
    package func afterPowerCut(seed: UInt64) -> MemoryDisk {
        MemoryDisk(
            state.withLock { state in
                var random = RandomSource(seed: seed)
                var next = State()
                next.directories = state.directories
                next.nodes = state.nodes.map { Self.cut($0, &random) }
                let names = Set(state.names.keys).union(state.durableNames.keys)
                for name in names.sorted() {
                    let node =
                        Bool.random(using: &random) ? state.names[name] : state.durableNames[name]
                    next.names[name] = node
                    next.durableNames[name] = node
                    guard node != nil else { continue }
                    // A deleted directory reappears together with its files.
                    for end in name.indices where name[end] == "/" {
                        next.directories.insert(String(name[..<end]))
                    }
                }
                return next
            }
        )
    }

    private static func cut(_ node: Node, _ random: inout RandomSource) -> Node {
        var bytes = node.durable
        let keep = UInt64.random(in: 0...4, using: &random)
        for block in node.dirty.sorted() where UInt64.random(in: 0..<4, using: &random) < keep {
            let start = block * Self.block
            let end = min(start + Self.block, node.cache.count)
            guard start < end else { continue }
            if bytes.count < end {
                bytes.append(contentsOf: [UInt8](repeating: 0, count: end - bytes.count))
            }
            bytes.replaceSubrange(start..<end, with: node.cache[start..<end])
        }
        return Node(cache: bytes, durable: bytes)
    }

    // MARK: Disk

    package func list(_ directory: String) throws(DiskError) -> [String] {
        state.withLock { state in
            let prefix = directory.isEmpty ? "" : directory + "/"
            var names: Set<String> = []
            for path in state.directories.union(state.names.keys)
            where path.hasPrefix(prefix) && path.count > prefix.count {
                names.insert(String(path.dropFirst(prefix.count).prefix { $0 != "/" }))
            }
            return Array(names)
        }
    }

    package func size(_ path: String) throws(DiskError) -> Int? {
        state.withLock { state in state.names[path].map { state.nodes[$0].cache.count } }
    }

    package func read(_ path: String, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let bytes: [UInt8]? = state.withLock { state in
            guard let node = state.names[path], !state.isUnreadable else { return nil }
            let cache = state.nodes[node].cache
            state.bytesRead += count
            if path.hasPrefix("topics/") { state.topicBytesRead += count }
            return Array(cache[min(offset, cache.count)..<min(offset + count, cache.count)])
        }
        guard let bytes else { throw Self.failure("read", path) }
        return bytes
    }

    package func create(_ path: String) throws(DiskError) {
        try requireDirectory(of: path, "create")
        try step("create", path) { state, _ in
            guard state.names[path] == nil else { return }
            state.nodes.append(Node())
            state.names[path] = state.nodes.count - 1
        }
    }

    package func write(
        _ path: String,
        at offset: Int,
        _ bytes: UnsafeRawBufferPointer
    ) throws(DiskError) {
        let copy = Array(bytes)
        try require(path, "write")
        try step("write", path) { state, isCut in
            state.writes += 1
            guard let node = state.names[path] else { return }
            let count =
                isCut ? Int.random(in: 0...copy.count, using: &state.random) : copy.count
            Self.put(&state.nodes[node], copy[..<count], at: offset)
        }
    }

    package func createZeroed(_ path: String, size: Int) throws(DiskError) {
        try requireDirectory(of: path, "create")
        try step("create", path) { state, isCut in
            state.nodes.append(Node())
            let node = state.nodes.count - 1
            state.names[path] = node
            let zeros = [UInt8](repeating: 0, count: isCut ? size / 2 : size)
            Self.put(&state.nodes[node], zeros[...], at: 0)
            if !isCut { Self.flush(&state.nodes[node]) }
        }
    }

    package func truncate(_ path: String, to size: Int) throws(DiskError) {
        try require(path, "truncate")
        try step("truncate", path) { state, isCut in
            guard !isCut, let node = state.names[path] else { return }
            let bytes = state.nodes[node].cache
            state.nodes[node].cache = Array(bytes.prefix(size))
            // The journal may make a truncation durable before the next sync.
            if Bool.random(using: &state.random) {
                state.nodes[node].durable = Array(state.nodes[node].durable.prefix(size))
            }
        }
    }

    package func sync(_ path: String) throws(DiskError) {
        try require(path, "sync")
        try step("sync", path) { state, isCut in
            state.syncs += 1
            guard !isCut, let node = state.names[path] else { return }
            Self.flush(&state.nodes[node])
        }
    }

    package func syncDirectory(_ path: String) throws(DiskError) {
        try requireDirectory(of: path + "/", "sync directory")
        try step("sync directory", path) { state, isCut in
            guard !isCut else { return }
            state.directorySyncs += 1
            Self.syncNames(&state, path)
        }
    }

    package func rename(_ path: String, to other: String) throws(DiskError) {
        try require(path, "rename")
        try step("rename", path) { state, isCut in
            guard !isCut else { return }
            state.names[other] = state.names.removeValue(forKey: path)
        }
    }

    package func remove(_ path: String) throws(DiskError) {
        try require(path, "remove")
        try step("remove", path) { state, isCut in
            if !isCut { state.names[path] = nil }
        }
    }

    package func makeDirectory(_ path: String) throws(DiskError) {
        try requireDirectory(of: path, "make")
        try step("make", path) { state, isCut in
            if !isCut { state.directories.insert(path) }
        }
    }

    package func removeDirectory(_ path: String) throws(DiskError) {
        try step("remove", path) { state, isCut in
            guard !isCut, !state.names.keys.contains(where: { $0.hasPrefix(path + "/") }) else {
                return
            }
            state.directories.remove(path)
        }
    }

    package func syncAll() throws(DiskError) {
        try step("sync", "") { state, isCut in
            guard !isCut else { return }
            for node in state.nodes.indices { Self.flush(&state.nodes[node]) }
            state.durableNames = state.names
        }
    }

    // MARK: Helpers

    /// Throws if the file does not exist, as a real disk does.
    private func require(_ path: String, _ what: String) throws(DiskError) {
        guard try size(path) == nil else { return }
        throw DiskError(operation: what, path: path, code: 2, reason: "no such file")
    }

    private func requireDirectory(of path: String, _ what: String) throws(DiskError) {
        let directory = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? ""
        guard state.withLock({ !$0.directories.contains(directory) }) else { return }
        throw DiskError(operation: what, path: path, code: 2, reason: "no such directory")
    }

    /// Counts an operation and injects any fault.
    ///
    /// `body` is told whether it is interrupted.
    private func step(
        _ what: String,
        _ path: String,
        _ body: (inout State, Bool) -> Void
    ) throws(DiskError) {
        let isFull = state.withLock { state -> Bool in
            let isHit = state.operations + 1 == state.fullAt && what != "sync"
            guard isHit || state.isFull && what == "create" else { return false }
            state.operations += 1
            body(&state, true)
            return true
        }
        if isFull { throw DiskError(operation: what, path: path, code: 28, reason: "full") }
        let isFailed = state.withLock { state -> Bool in
            guard !state.isDead else { return true }
            state.operations += 1
            let isHit = state.operations == state.faultAt
            guard isHit else {
                body(&state, false)
                return false
            }
            state.isDead = true
            switch state.fault {
            case .crash: body(&state, true)
            case .failedSync:
                guard what == "sync", let node = state.names[path] else { break }
                state.nodes[node].dirty = []
            }
            return true
        }
        if isFailed { throw Self.failure(what, path) }
    }

    private static func failure(_ what: String, _ path: String) -> DiskError {
        DiskError(operation: what, path: path, code: 5, reason: "a test's fault")
    }

    private static func put(_ node: inout Node, _ bytes: ArraySlice<UInt8>, at offset: Int) {
        guard !bytes.isEmpty else { return }
        let end = offset + bytes.count
        if node.cache.count < end {
            node.cache.append(contentsOf: [UInt8](repeating: 0, count: end - node.cache.count))
        }
        node.cache.replaceSubrange(offset..<end, with: bytes)
        node.dirty.formUnion(offset / block...(end - 1) / block)
    }

    private static func flush(_ node: inout Node) {
        if node.durable.count > node.cache.count { node.durable = node.cache }
        if node.durable.count < node.cache.count {
            let missing = node.cache.count - node.durable.count
            node.durable.append(contentsOf: [UInt8](repeating: 0, count: missing))
        }
        for block in node.dirty {
            let start = block * Self.block
            let end = min(start + Self.block, node.cache.count)
            guard start < end else { continue }
            node.durable.replaceSubrange(start..<end, with: node.cache[start..<end])
        }
        node.dirty = []
    }

    private static func syncNames(_ state: inout State, _ directory: String) {
        func isIn(_ path: String) -> Bool {
            let parent = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? ""
            return parent == directory
        }
        for name in state.durableNames.keys.filter(isIn) where state.names[name] == nil {
            state.durableNames[name] = nil
        }
        for (name, node) in state.names where isIn(name) { state.durableNames[name] = node }
    }
}
