import WiberBase

/// The contents of a simulated file, both in the page cache and on the disk.
///
/// Each unsynced write is recorded with the bytes that it replaced, so that a power cut can undo
/// any combination of sectors.
package final class SimFile {
    /// The size of a sector, in bytes.
    static let sector = 512

    private struct Change {
        let offset: Int
        let old: [UInt8]
        let newEnd: Int
    }

    package private(set) var bytes: [UInt8]
    private var lastWrite = 0..<0
    private var changes: [Change] = []
    private var durableSize: Int
    /// The real contents of sectors whose sync failed.
    ///
    /// The page cache has newer bytes, but considers them clean.
    private var staleSectors: [Int: [UInt8]] = [:]

    init(zeros count: Int) {
        bytes = [UInt8](repeating: 0, count: count)
        durableSize = count
    }

    /// The byte range of the last write, clamped to the current size.
    var lastWritten: Range<Int> { lastWrite.clamped(to: 0..<bytes.count) }

    /// Whether the file has unsynced changes.
    var isDirty: Bool { !changes.isEmpty || durableSize != bytes.count }

    func read(at offset: Int, count: Int) -> [UInt8] {
        let start = min(max(0, offset), bytes.count)
        return Array(bytes[start..<min(bytes.count, start + max(0, count))])
    }

    func write(_ source: UnsafeRawBufferPointer, at offset: Int) {
        guard !source.isEmpty else { return }
        let end = offset + source.count
        lastWrite = offset..<end
        let oldEnd = min(end, bytes.count)
        let old = offset < oldEnd ? Array(bytes[offset..<oldEnd]) : []
        changes.append(Change(offset: offset, old: old, newEnd: end))
        if bytes.count < end {
            bytes.append(contentsOf: repeatElement(0, count: end - bytes.count))
        }
        bytes.withUnsafeMutableBytes { target in
            UnsafeMutableRawBufferPointer(rebasing: target[offset..<end]).copyMemory(from: source)
        }
        guard !staleSectors.isEmpty else { return }
        for sector in offset / Self.sector...(end - 1) / Self.sector { staleSectors[sector] = nil }
    }

    func truncate(to size: Int) {
        guard size < bytes.count else { return }
        changes.append(Change(offset: size, old: Array(bytes[size...]), newEnd: size))
        bytes.removeLast(bytes.count - size)
    }

    func sync() {
        changes.removeAll(keepingCapacity: true)
        durableSize = bytes.count
    }

    /// Fails a sync and marks the pages clean, so that they are never written (Rebello 2020).
    func failSync() {
        let image = durableImage()
        for sector in touchedSectors() { staleSectors[sector] = Self.part(image, sector) }
        sync()
    }

    /// Cuts the power, which leaves each unsynced sector old, new or sometimes torn.
    ///
    /// With `tearingChanges`, each sector that is kept tears in the middle of its changed bytes.
    func cutPower(_ random: inout RandomSource, tearingChanges: Bool = false) {
        let cache = bytes
        let touched = touchedSectors()
        let size = cache.count
        var image = durableImage()
        let keep = random.draw(0...4)
        let isTearing = random.chance(perMille: 300)
        for sector in touched where random.draw(0...3) < keep {
            let start = sector * Self.sector
            var end = min(start + Self.sector, size)
            guard start < end else { continue }
            if tearingChanges {
                let changed = (start..<end).filter { $0 >= image.count || image[$0] != cache[$0] }
                if changed.count > 1 { end = changed[changed.count / 2] }
            } else if isTearing, random.chance(perMille: 800) {
                end = start + random.index(below: end - start) + 1
            }
            if image.count < end {
                image.append(contentsOf: repeatElement(0, count: end - image.count))
            }
            image.replaceSubrange(start..<end, with: cache[start..<end])
        }
        for (sector, old) in staleSectors {
            let start = sector * Self.sector
            guard start + old.count <= image.count else { continue }
            image.replaceSubrange(start..<start + old.count, with: old)
        }
        staleSectors = [:]
        bytes = image
        sync()
    }

    /// Changes bytes on the disk silently, like bit rot.
    package func corrupt(at offset: Int, _ new: [UInt8]) {
        guard offset >= 0, offset + new.count <= bytes.count else { return }
        bytes.replaceSubrange(offset..<offset + new.count, with: new)
    }

    /// Truncates the file durably, without the process noticing.
    func loseEnd(from size: Int) {
        sync()
        bytes.removeLast(max(0, bytes.count - size))
        durableSize = bytes.count
    }

    private func durableImage() -> [UInt8] {
        var image = bytes
        for change in changes.reversed() {
            let end = change.offset + change.old.count
            if image.count < end {
                image.append(contentsOf: repeatElement(0, count: end - image.count))
            }
            image.replaceSubrange(change.offset..<end, with: change.old)
        }
        if image.count > durableSize { image.removeLast(image.count - durableSize) }
        return image
    }

    private func touchedSectors() -> [Int] {
        var sectors: Set<Int> = []
        for change in changes {
            let end = max(change.newEnd, change.offset + change.old.count)
            guard change.offset < end else { continue }
            sectors.formUnion(change.offset / Self.sector...(end - 1) / Self.sector)
        }
        return sectors.sorted()
    }

    private static func part(_ image: [UInt8], _ sector: Int) -> [UInt8] {
        let start = min(sector * Self.sector, image.count)
        return Array(image[start..<min(start + Self.sector, image.count)])
    }
}
