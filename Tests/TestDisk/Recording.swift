import Foundation
public import WiberBase

/// The encodings that releases have recorded in `Tests/Fixtures/*/encodings.txt`.
///
/// Each line has a label and the bytes in hexadecimal. The label of a sample consists of its list,
/// the name of its case or type, and its position among the samples of that name. Append new
/// samples to the end of a list, so that the other labels stay.
public enum Recording {
    private static let folder = URL(filePath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().appending(path: "Fixtures")

    /// Returns the ways in which the samples of a list differ from their recordings.
    ///
    /// Each sample must have a recording, which decodes to the sample and which it encodes to.
    public static func differences<Value: Equatable>(
        of list: String,
        _ samples: [Value],
        encode: (Value, inout [UInt8]) -> Void,
        decode: (inout ByteReader) throws -> Value?
    ) throws -> [String] {
        var recorded = try self.samples(of: list)
        var counts: [Substring: Int] = [:]
        var problems: [String] = []
        for sample in samples {
            let name = "\(sample)".prefix { $0.isLetter }
            counts[name, default: 0] += 1
            let label = "\(list).\(name).\(counts[name] ?? 0)"
            var encoded: [UInt8] = []
            encode(sample, &encoded)
            guard let bytes = recorded.removeValue(forKey: label) else {
                let hex = encoded.map { String(format: "%02x", $0) }.joined()
                print("Not recorded: \(label) \(hex)")
                problems.append(
                    "\(label) is new. Add its printed line to the next release's encodings.txt."
                )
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

    private static func lines() throws -> [String: [UInt8]] {
        var lines: [String: [UInt8]] = [:]
        for release in try FileManager.default.contentsOfDirectory(atPath: folder.path) {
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
