import Foundation
import Synchronization
public import WiberBase

/// The encodings that releases have recorded in `Tests/Fixtures/*/encodings.txt`.
///
/// Each line has a label and the bytes in hexadecimal. The label of a sample consists of its list,
/// the name of its case or type, and its position among the samples of that name. Append new
/// samples to the end of a list, so that the other labels stay.
///
/// The folder `next` has the encodings that are not released yet. `WIBER_REWRITE=1` records those
/// again, and never changes the file of a release.
public enum Recording {
    private static let folder = URL(filePath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().appending(path: "Fixtures")
    private static let unreleased = "next"
    /// Serializes the rewrites of tests that run in parallel.
    private static let rewriting = Mutex(())

    /// Returns the ways in which the samples of a list differ from their recordings.
    ///
    /// Each sample must have a recording, which decodes to the sample and which it encodes to.
    public static func differences<Value: Equatable>(
        of list: String,
        _ samples: [Value],
        encode: (Value, inout [UInt8]) -> Void,
        decode: (inout ByteReader) throws -> Value?
    ) throws -> [String] {
        var counts: [Substring: Int] = [:]
        let encodings = samples.map { sample in
            let name = "\(sample)".prefix { $0.isLetter }
            counts[name, default: 0] += 1
            var encoded: [UInt8] = []
            encode(sample, &encoded)
            return (label: "\(list).\(name).\(counts[name] ?? 0)", bytes: encoded)
        }
        if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
            try rewriting.withLock { _ in try rewrite(list, encodings) }
        }
        var recorded = try self.samples(of: list)
        var problems: [String] = []
        for (sample, (label, encoded)) in zip(samples, encodings) {
            guard let bytes = recorded.removeValue(forKey: label) else {
                problems.append("\(label) is new. Rerun with WIBER_REWRITE=1 to record it.")
                continue
            }
            let decoded = bytes.withUnsafeBytes { bytes in
                var reader = ByteReader(bytes)
                return try? decode(&reader)
            }
            if decoded != sample { problems.append("\(label) decodes to another value.") }
            if encoded != bytes { problems.append("\(label) has another encoding.") }
        }
        return problems + recorded.keys.sorted().map { "\($0) has lost its sample." }
    }

    /// Returns the ways in which the numbers of an enum's cases differ from their recordings.
    public static func differences<Value: RawRepresentable<UInt8> & Equatable>(
        of list: String,
        _ type: Value.Type
    ) throws -> [String] {
        try differences(
            of: list,
            (0...UInt8.max).compactMap(Value.init(rawValue:)),
            encode: { $1.append($0.rawValue) },
            decode: { Value(rawValue: try $0.integer()) }
        )
    }

    /// Returns the tags that a decoder knows, which are those that it does not refuse as `field`.
    public static func tags<Value>(
        refusedAs field: String,
        input: (UInt8) -> [UInt8],
        decode: (inout ByteReader) throws -> Value
    ) -> Set<UInt8> {
        Set(0...UInt8.max).filter { tag in
            input(tag).withUnsafeBytes { bytes in
                var reader = ByteReader(bytes)
                do {
                    _ = try decode(&reader)
                    return true
                } catch {
                    return error as? CodecError != .invalid(field: field, value: UInt64(tag))
                }
            }
        }
    }

    /// Returns the recorded bytes of all samples of a list, by label.
    public static func samples(of list: String) throws -> [String: [UInt8]] {
        try lines().filter { $0.key.hasPrefix(list + ".") }
    }

    /// Replaces the unreleased lines of a list, and keeps the file sorted by list.
    private static func rewrite(
        _ list: String,
        _ encodings: [(label: String, bytes: [UInt8])]
    ) throws {
        let released = try lines(without: unreleased)
        let new = encodings.filter { released[$0.label] == nil }.map { label, bytes in
            label + " " + bytes.map { String(format: "%02x", $0) }.joined()
        }
        let directory = folder.appending(path: unreleased)
        let file = directory.appending(path: "encodings.txt")
        let exists = FileManager.default.fileExists(atPath: file.path)
        let old = exists ? try String(contentsOf: file, encoding: .utf8) : ""
        let others = old.split(separator: "\n").map(String.init).filter {
            !$0.hasPrefix(list + ".")
        }
        let position = others.firstIndex { $0 > list + "." } ?? others.count
        let all = Array(others[..<position]) + new + Array(others[position...])
        let text = all.map { $0 + "\n" }.joined()
        guard text != old else { return }
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        try text.write(to: file, atomically: true, encoding: .utf8)
    }

    private static func lines(without skipped: String? = nil) throws -> [String: [UInt8]] {
        var lines: [String: [UInt8]] = [:]
        for release in try FileManager.default.contentsOfDirectory(atPath: folder.path)
        where release != skipped {
            let file = folder.appending(path: "\(release)/encodings.txt")
            guard FileManager.default.fileExists(atPath: file.path) else { continue }
            for line in try String(contentsOf: file, encoding: .utf8).split(separator: "\n") {
                let label = String(line.prefix { $0 != " " })
                let digits = line.dropFirst(label.count).compactMap(\.hexDigitValue)
                guard lines[label] == nil else { throw CodecError.invalid(field: label, value: 2) }
                lines[label] = stride(from: 1, to: digits.count, by: 2).map {
                    UInt8(digits[$0 - 1] << 4 | digits[$0])
                }
            }
        }
        return lines
    }
}
