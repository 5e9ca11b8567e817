import WiberBase
import WiberNode

/// Checks that no file still contains an erased message.
extension World {
    /// Searches the files of each machine that reports no pending erasure.
    func checkErasures(of topic: String = "keys", on machines: [Machine]) {
        guard let keys = history.topics[topic], !keys.erased.isEmpty else { return }
        let bodies = keys.erased.sorted().compactMap { sequence in
            keys.bodies[sequence].map { PatternSearch.Pattern(number: sequence, bytes: $0) }
        }
        let search = PatternSearch(bodies)
        for machine in machines
        where !machine.isDamaged && machine.core?.inspector.erasures == 0 {
            for path in machine.disk.paths where settings.scenario.erases(path) {
                guard let file = machine.disk.file(path) else { continue }
                let found = search.first(in: file.bytes)
                checker.require(
                    found == nil,
                    "erased",
                    "\(machine.name) still has erased message \(found?.number ?? 0) in \(path), at byte"
                        + " \(found?.offset ?? 0)"
                )
            }
        }
    }
}

extension Scenario {
    /// Whether an erasure must leave no trace in this file.
    ///
    /// Mirrors and sources keep the message, in their segments and in the shared WAL.
    fileprivate func erases(_ path: String) -> Bool {
        guard self != .index else { return true }
        guard self == .copies else { return path.hasPrefix("wal/") || path.hasPrefix("topics/") }
        return path.hasPrefix("topics/") && path.contains("-keys/")
    }
}

/// Searches for many byte patterns in one pass.
package struct PatternSearch {
    struct Pattern {
        var number: UInt64
        var bytes: [UInt8]
    }

    /// The patterns, by their first four bytes.
    private var patterns: [UInt32: [Pattern]] = [:]
    /// For each pair of bytes, whether any pattern starts with it.
    private var starts = [Bool](repeating: false, count: 1 << 16)

    init(_ list: [Pattern]) {
        for pattern in list where pattern.bytes.count >= 4 {
            let start = pattern.bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt32.self) }
            patterns[start, default: []].append(pattern)
            starts[Int(start & 0xffff)] = true
        }
    }

    /// The non-overlapping occurrences of a pattern, which must have at least eight bytes.
    package static func ranges(of pattern: [UInt8], in bytes: [UInt8]) -> [Range<Int>] {
        guard pattern.count >= 8 else { return [] }
        let start = pattern.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
        return bytes.withUnsafeBytes { raw in
            var found: [Range<Int>] = []
            var offset = 0
            while offset + pattern.count <= raw.count {
                if raw.loadUnaligned(fromByteOffset: offset, as: UInt64.self) == start,
                    raw[offset..<offset + pattern.count].elementsEqual(pattern)
                {
                    found.append(offset..<offset + pattern.count)
                    offset += pattern.count
                } else {
                    offset += 1
                }
            }
            return found
        }
    }

    /// The first occurrence of any pattern.
    func first(in bytes: [UInt8]) -> (number: UInt64, offset: Int)? {
        bytes.withUnsafeBytes { raw in
            var offset = 0
            while offset + 4 <= raw.count {
                defer { offset += 1 }
                let pair = raw.loadUnaligned(fromByteOffset: offset, as: UInt16.self)
                guard starts[Int(pair)] else { continue }
                let start = raw.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
                for pattern in patterns[start] ?? [] where offset + pattern.bytes.count <= raw.count
                {
                    let found = raw[offset..<offset + pattern.bytes.count]
                    guard found.elementsEqual(pattern.bytes) else { continue }
                    // Ignore a match that is only the prefix of another message's text.
                    let next = found.endIndex < raw.count ? raw[found.endIndex] : 0
                    let goesOn = next == UInt8(ascii: ".") || (48...57).contains(next)
                    if !goesOn { return (pattern.number, offset) }
                }
            }
            return nil
        }
    }
}
