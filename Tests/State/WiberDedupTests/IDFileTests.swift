import TestDisk
import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberDedup

@Suite("Files of message IDs")
struct IDFileTests {
    private static let store = UniqueID(high: 1, low: 2)
    private let disk = MemoryDisk()

    private static func digest(_ number: UInt64) -> Digest128 { Digest128(high: 7, low: number) }

    private func set(_ files: [IDFile] = [], since: UInt64 = 0) -> IDFileSet {
        IDFileSet(files, since: Timestamp(since), store: Self.store, group: GroupID(5), seed: 9)
    }

    /// Writes a file in which the message at each of these times has the digest that `id` gives.
    @discardableResult
    private func spill(
        _ times: ClosedRange<UInt64>,
        to set: inout IDFileSet,
        id: (UInt64) -> UInt64 = { $0 }
    ) throws -> IDFile {
        let records = times.map {
            IDRecord(
                digest: Self.digest(id($0)),
                sequence: Sequence($0),
                time: Timestamp($0),
                index: LogIndex($0)
            )
        }
        let pass = set.pass(
            writing: [records.prefix(10), records.dropFirst(10)],
            times: Timestamp(times.lowerBound)...Timestamp(times.upperBound),
            last: EntryID(index: LogIndex(times.upperBound), term: Term(1)),
            number: times.lowerBound
        )
        return try run(pass, &set)
    }

    @discardableResult
    private func run(_ first: IDPass, _ set: inout IDFileSet) throws -> IDFile {
        var (pass, filter) = (first, BloomFilter(byteCount: 4 * first.file.count))
        pass.stepPages = 3
        while !pass.isFinished {
            guard case .advanced(let next, let hashes) = try IDJob.step(pass).run(on: disk) else {
                throw DiskError(operation: "step", path: pass.file.path, code: 0, reason: "failed")
            }
            filter.insert(hashes)
            pass = next
        }
        set.finish(pass, filter: filter)
        return pass.file
    }

    /// The sequences that lookups find, with 0 for none, or `nil` if a file is damaged.
    private func lookUp(_ ids: some Collection<UInt64>, in set: IDFileSet) throws -> [UInt64]? {
        let queries = ids.map(Self.digest).map { ($0, set.candidates(for: $0, after: .zero)) }
        guard case .found(let records) = try IDJob.lookup(queries).run(on: disk) else { return nil }
        return records.map { $0?.sequence.rawValue ?? 0 }
    }

    @Test(arguments: [1, 101, 127, 128, 3_000] as [UInt64])
    func `a file has exactly its IDs, also without a filter after a power cut`(count: UInt64) throws
    {
        var set = set()
        let file = try spill(1...count, to: &set)
        let expected = Array(1...count) + Array(repeating: 0, count: 200)
        #expect(try lookUp(1...(count + 200), in: set) == expected)
        let directory = IDDirectory(on: disk.afterPowerCut(seed: count), store: Self.store)
        #expect(directory.files == [file] && directory.leftovers.isEmpty)
        #expect(try lookUp(1...(count + 200), in: self.set(directory.files)) == expected)
    }

    @Test(arguments: [0, 9] as [Int])
    func `full pages overflow into later ones, also across steps and at the end`(page: Int) throws {
        let crowded = (1...).lazy.map { UInt64($0) }
            .filter { Self.digest($0).hash(seed: 9).scaled(to: 10) == page }
        let ids = Array(crowded.prefix(1_000))
        var set = set()
        let file = try spill(1...1_000, to: &set) { ids[Int($0) - 1] }
        try #require(file.pageCount == 10)
        try run(IDPass(reading: file), &set)
        #expect(try lookUp(ids, in: set) == Array(1...1_000))
    }

    @Test func `a merge keeps the newest record of each ID`() throws {
        var set = set()
        for start in stride(from: UInt64(1), to: 2_000, by: 500) {
            #expect(set.mergeInputs(window: .max) == nil)
            try spill(start...(start + 499), to: &set) { $0 % 1_700 }
        }
        let expected = (1...1_699).map { UInt64($0 <= 300 ? $0 + 1_700 : $0) }
        #expect(try lookUp(1...1_699, in: set) == expected)
        #expect(set.mergeInputs(window: 3_000) == nil, "the file would outlive most of its IDs")
        let inputs = try #require(set.mergeInputs(window: 4_000))
        let merged = try run(set.pass(merging: inputs, number: 0), &set)
        #expect(set.files == [merged] && merged.count == 2_000)
        #expect(try lookUp(1...1_699, in: set) == expected)
        // The inputs have not been deleted yet.
        #expect(self.set(IDDirectory(on: disk, store: Self.store).files).files == [merged])
    }

    @Test func `a filter rules out nearly all other IDs`() throws {
        var set = set()
        try spill(1...5_000, to: &set)
        #expect((10_000..<110_000).count { set.mayContain(Self.digest($0)) } < 30)
    }

    @Test func `a missing file leaves a gap, unless it has expired`() throws {
        var set = set()
        let files = try [1...10, 11...20, 21...30].map { try spill($0, to: &set) }
        #expect(self.set([files[0], files[2]], since: 1).gaps == [Timestamp(11)...Timestamp(20)])
        #expect(self.set([files[2]], since: 15).gaps == [Timestamp(15)...Timestamp(20)])
        #expect(self.set([files[0], files[2]], since: 21).gaps.isEmpty)
        let wasInUse = set.discard(path: files[1].path)
        #expect(wasInUse && set.gaps == [files[1].times])
        try spill(11...14, to: &set)
        #expect(set.gaps == [Timestamp(15)...Timestamp(20)])
        let expired = set.expire(before: Timestamp(21))
        #expect(expired.count == 2 && set.gaps.isEmpty && set.files == [files[2]])
    }

    @Test func `damage is never taken for the absence of an ID`() throws {
        var set = set()
        let file = try spill(1...300, to: &set)
        let intact = try disk.read(file.path, at: 0, count: file.byteCount)
        for offset in stride(from: 0, to: intact.count, by: 37) {
            try disk.write(file.path, at: offset, [intact[offset] ^ 4])
            if offset < file.header.count {
                #expect(IDDirectory(on: disk, store: Self.store).leftovers == [file.path])
            } else if offset >= IDPage.size {
                #expect(try lookUp(1...30, in: set) == nil)
            }
            try disk.write(file.path, at: offset, [intact[offset]])
        }
        let (first, second) = (file.offset(ofPage: 0), file.offset(ofPage: 1))
        try disk.write(file.path, at: second, Array(intact[first..<second]))
        #expect(try lookUp(1...30, in: set) == nil, "a page in the wrong place")
        #expect(IDDirectory(on: disk, store: UniqueID(high: 3, low: 4)).files.isEmpty)
    }
}
