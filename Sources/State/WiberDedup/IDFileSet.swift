public import WiberBase
public import WiberTopic

/// The files and filters of one topic's older IDs, and the ranges of time that lack a file.
public struct IDFileSet {
    private struct Part {
        let file: IDFile
        /// `nil` until the file has been read after a start.
        ///
        /// Any ID may then be in the file.
        var filter: BloomFilter?
    }

    /// The number of files of one level that are merged into one of the next.
    private static let mergeCount = 4

    private let owner: (store: UniqueID, group: GroupID, seed: UInt64)
    /// The files, oldest first.
    private var parts: [Part] = []
    /// The ranges whose IDs must be read from the log, oldest first.
    public private(set) var gaps: [ClosedRange<Timestamp>] = []
    /// The time up to which the set is responsible for the topic's IDs.
    public private(set) var through = Timestamp.zero

    /// Creates a set from the files that an earlier process has left, which it may not all use.
    ///
    /// - Parameters:
    ///   - files: The files whose last entries are in the topic's log.
    ///   - start: The start of the deduplication window.
    ///   - store: The ID of the data directory.
    ///   - group: The topic's group.
    ///   - seed: A secret for the hashes, unless the files have one.
    public init(
        _ files: [IDFile],
        since start: Timestamp,
        store: UniqueID,
        group: GroupID,
        seed: UInt64
    ) {
        owner = (store, group, files.first?.seed ?? seed)
        // A crash can leave a merged file beside its inputs. The longer file comes first.
        let sorted = files.sorted {
            ($0.times.lowerBound, $1.times.upperBound) < ($1.times.lowerBound, $0.times.upperBound)
        }
        for file in sorted where file.seed == owner.seed && file.times.upperBound >= start {
            let next = parts.isEmpty ? start : through.next
            guard parts.isEmpty || file.times.lowerBound >= next else { continue }
            if file.times.lowerBound > next { gaps.append(next...file.times.lowerBound.previous) }
            parts.append(Part(file: file))
            through = file.times.upperBound
        }
    }

    /// Whether the topic has no IDs outside its memory.
    public var isEmpty: Bool { parts.isEmpty && gaps.isEmpty }
    /// The files, oldest first.
    public var files: [IDFile] { parts.map(\.file) }
    /// The summaries of all files, in log order.
    public var spans: [IDSpan] { parts.flatMap(\.file.spans) }
    /// The size of all filters, in bytes.
    public var filterBytes: Int { parts.reduce(0) { $0 + ($1.filter?.byteCount ?? 0) } }
    /// Each file with the size of its filter in bytes, which is zero if it has none.
    public var filterSizes: [(file: IDFile, bytes: Int)] {
        parts.map { ($0.file, $0.filter?.byteCount ?? 0) }
    }

    /// Whether the set has all of these files.
    public func contains(_ files: [IDFile]) -> Bool {
        files.allSatisfy { file in parts.contains { $0.file.path == file.path } }
    }

    // MARK: Lookups

    /// Whether any file may have a digest.
    public func mayContain(_ digest: Digest128) -> Bool {
        let probe = BloomFilter.Probe(digest.hash(seed: owner.seed))
        var isFound = false
        // Without an early exit, the processor waits for all filters' cache lines at once.
        for index in parts.indices where parts[index].filter?.mayContain(probe) != false {
            isFound = true
        }
        return isFound
    }

    /// The files with IDs after the time `checked` that may have a digest, newest first.
    public func candidates(for digest: Digest128, after checked: Timestamp) -> [IDFile] {
        let probe = BloomFilter.Probe(digest.hash(seed: owner.seed))
        return parts.reversed().compactMap { part in
            let isNew = part.file.times.upperBound > checked
            return isNew && part.filter?.mayContain(probe) != false ? part.file : nil
        }
    }

    // MARK: New files

    /// Plans a file with `records`, which are all IDs in `times` and end in the entry `last`.
    ///
    /// `number` must never have been used for another file.
    public func pass(
        writing records: [ArraySlice<IDRecord>],
        times: ClosedRange<Timestamp>,
        last: EntryID,
        number: UInt64
    ) -> IDPass {
        let spans = records.compactMap(IDSpan.init)
        let file = IDFile(
            path: path(number),
            owner: owner,
            level: 0,
            times: times,
            last: last,
            spans: spans
        )
        return IDPass(writing: file, records: records)
    }

    /// The oldest consecutive files that should be merged, if any.
    ///
    /// A file is deleted only once its last ID has expired, so it covers at most half of `window`.
    public func mergeInputs(window: UInt64) -> [IDFile]? {
        guard gaps.isEmpty, parts.count >= Self.mergeCount else { return nil }
        for start in 0...(parts.count - Self.mergeCount) {
            let inputs = parts[start..<(start + Self.mergeCount)].map(\.file)
            guard let first = inputs[0].spans.first?.lastTime, let last = inputs.last,
                inputs.allSatisfy({ $0.level == last.level }),
                last.times.upperBound.rawValue &- first.rawValue <= window / 2
            else { continue }
            return inputs
        }
        return nil
    }

    /// Plans the merge of the result of ``mergeInputs(window:)``.
    public func pass(merging inputs: [IDFile], number: UInt64) -> IDPass {
        let (first, last) = (inputs[0], inputs[inputs.count - 1])
        let file = IDFile(
            path: path(number),
            owner: owner,
            level: last.level + 1,
            times: first.times.lowerBound...last.times.upperBound,
            last: last.last,
            spans: inputs.flatMap(\.spans)
        )
        return IDPass(writing: file, inputs: inputs)
    }

    /// Adds the file of a finished pass, in place of its inputs and of any gap that it covers.
    public mutating func finish(_ pass: IDPass, filter: BloomFilter) {
        let file = pass.file
        parts.removeAll { part in pass.inputs.contains { $0.path == part.file.path } }
        let position = parts.count { $0.file.times.upperBound < file.times.upperBound }
        parts.insert(Part(file: file, filter: filter), at: position)
        through = max(through, file.times.upperBound)
        closeGap(file.times)
    }

    private func path(_ number: UInt64) -> String {
        "\(IDFile.directory)/\(owner.group.rawValue)-\(number).ids"
    }

    // MARK: Gaps and expiry

    /// Records that the IDs in a range are now only in the log.
    public mutating func addGap(_ times: ClosedRange<Timestamp>) {
        through = max(through, times.upperBound)
        let position = gaps.count { $0.upperBound < times.lowerBound }
        if position > 0, gaps[position - 1].upperBound.next == times.lowerBound {
            gaps[position - 1] = gaps[position - 1].lowerBound...times.upperBound
        } else {
            gaps.insert(times, at: position)
        }
    }

    /// Records that a range has a file, or no IDs.
    public mutating func closeGap(_ times: ClosedRange<Timestamp>) {
        gaps = gaps.flatMap { gap -> [ClosedRange<Timestamp>] in
            guard gap.overlaps(times) else { return [gap] }
            var rest: [ClosedRange<Timestamp>] = []
            if gap.lowerBound < times.lowerBound {
                rest.append(gap.lowerBound...times.lowerBound.previous)
            }
            if gap.upperBound > times.upperBound {
                rest.append(times.upperBound.next...gap.upperBound)
            }
            return rest
        }
    }

    /// Replaces a damaged file with a gap, and returns whether the set had the file.
    public mutating func discard(path: String) -> Bool {
        guard let index = parts.firstIndex(where: { $0.file.path == path }) else { return false }
        addGap(parts.remove(at: index).file.times)
        return true
    }

    /// Whether ``expire(before:)`` would change anything.
    public func hasExpired(before limit: Timestamp) -> Bool {
        parts.first?.file.times.upperBound ?? limit < limit
            || gaps.first?.upperBound ?? limit < limit
    }

    /// Removes the files and gaps that end before `limit`, and returns the files' paths.
    public mutating func expire(before limit: Timestamp) -> [String] {
        gaps.removeAll { $0.upperBound < limit }
        let expired = parts.prefix { $0.file.times.upperBound < limit }.map(\.file.path)
        parts.removeFirst(expired.count)
        return expired
    }
}
