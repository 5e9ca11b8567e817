import Foundation
import WiberHTTP

/// Keeps the newest records of each ``AuditOwner`` when rotation deletes their file.
///
/// A limit on each user's rate would only postpone the loss of the others' records. A user could
/// also exhaust it on purpose, and then act without a record.
struct AuditRetention {
    /// The positions of one owner's lines, with the oldest first.
    private typealias Lines = (key: AuditOwner, value: [Range<Int>])

    /// The file with the kept records.
    let path: String
    let bytesMax: Int

    /// Takes over the records of a file, and returns a notice if any are lost.
    func absorb(_ expiring: String) -> AuditRecord? {
        do {
            let added = try Self.read(expiring)
            guard !added.isEmpty else { return nil }
            let text = try Self.read(path) + added
            let lines = Self.lines(in: text)
            let kept = Self.keep(lines, within: bytesMax, at: 0)
            var bytes: [UInt8] = []
            for line in kept.sorted(by: { $0.lowerBound < $1.lowerBound }) { bytes += text[line] }
            try replaceFile(with: bytes)
            let count = lines.reduce(0) { $0 + $1.value.count } - kept.count
            return count == 0 ? nil : .notice(for: nil, about: expiring, "expired \(count)")
        } catch {
            return .notice(for: nil, about: expiring, "expired all: \(error)")
        }
    }

    private static func read(_ path: String) throws -> [UInt8] {
        guard FileManager.default.fileExists(atPath: path) else { return [] }
        return [UInt8](try Data(contentsOf: URL(filePath: path), options: .alwaysMapped))
    }

    private static func lines(in text: [UInt8]) -> [Lines] {
        var lines: [AuditOwner: [Range<Int>]] = [:]
        text.withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            var start = 0
            while let newline = memchr(base + start, 0x0a, bytes.count - start) {
                let line = start..<base.distance(to: UnsafeRawPointer(newline)) + 1
                lines[AuditOwner(AuditRecord(line: Array(text[line]))), default: []].append(line)
                start = line.upperBound
            }
        }
        return Array(lines)
    }

    /// Divides `space` equally, and passes what the small shares leave to the larger ones.
    private static func keep(_ lines: [Lines], within space: Int, at level: Int) -> [Range<Int>] {
        var free = space
        var kept: [Range<Int>] = []
        guard level < AuditOwner.levels else {
            for line in lines.flatMap(\.value).reversed() {
                guard line.count <= free else { break }
                free -= line.count
                kept.append(line)
            }
            return kept
        }
        let groups = Dictionary(grouping: lines) { $0.key.share(at: level) }
        let shares = groups.values.map { (lines: $0, size: size(of: $0.flatMap(\.value))) }
        for (position, share) in shares.sorted(by: { $0.size < $1.size }).enumerated() {
            let part = keep(share.lines, within: free / (shares.count - position), at: level + 1)
            free -= size(of: part)
            kept += part
        }
        return kept
    }

    private static func size(of lines: [Range<Int>]) -> Int {
        lines.reduce(0) { $0 + ($1.upperBound - $1.lowerBound) }
    }

    /// A crash or a full disk leaves the old file intact.
    private func replaceFile(with bytes: [UInt8]) throws(LogFileError) {
        let draft = path + ".tmp"
        let descriptor = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw LogFileError(path: draft, code: errno) }
        defer { close(descriptor) }
        guard writeAll(bytes, to: descriptor) == bytes.count, fsync(descriptor) == 0,
            rename(draft, path) == 0
        else {
            let error = LogFileError(path: path, code: errno)
            unlink(draft)
            throw error
        }
    }
}
