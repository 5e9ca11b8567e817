import WiberBase
import WiberIndexFiles
import WiberLog
import WiberSim
import WiberSubject

/// Checks properties that must hold for any pages of an index file, given valid checksums.
///
/// An input is the height of the tree, and then pages, each after a byte with its length. The last
/// page is the root.
///
/// 1. Nothing traps, and every query ends.
///
/// 2. The rows of an answer are sorted, and are in the query's range.
///
/// 3. A merge either finds damage in its input, or writes an intact file.
enum IndexFileProbe {
    private static let store = UniqueID(high: 1, low: 2)
    private static let headerSize = 128

    static func check(_ input: UnsafeRawBufferPointer) {
        let disk = SimDisk(seed: 1)
        do throws(DiskError) {
            let path = blank(number: 1).path
            try disk.makeDirectory(IndexFile.directory)
            try disk.create(path)
            try disk.write(path, at: 0, assemble(input))
            let files = IndexDirectory(on: disk, store: store).files
            invariant(files.count == 1, "the header is valid")
            let subject = Array("a.b".utf8)
            let walks = [">", "a.*", "*.b", "a.b"].map {
                IndexQuery.Target.walk(SubjectWalk(pattern: Array($0.utf8)), from: .zero)
            }
            for target in walks + [.oldest(of: subject), .newest(of: subject)] {
                try follow(target, in: files[0], on: disk)
            }
            _ = try finish(IndexPass(verifying: files[0]), on: disk)
            let merge = IndexPass(merging: files, into: blank(number: 2)) { $0.rawValue % 3 == 0 }
            if case .damaged(let found) = try finish(merge, on: disk) {
                invariant(found == path, "a merge reads its own output back")
            }
        } catch {
            invariant(false, "a healthy disk does not fail: \(error)")
        }
    }

    private static func blank(number: UInt64) -> IndexFile {
        IndexFile(
            store: store,
            group: GroupID(3),
            seed: 4,
            range: Sequence(1)..<Sequence(.max),
            last: EntryID(index: .zero, term: .zero),
            number: number,
            pageSize: 16
        )
    }

    /// Returns a file with the input's pages, following the description of `IndexFile`.
    private static func assemble(_ input: UnsafeRawBufferPointer) -> [UInt8] {
        var header = Array("WSX1".utf8) + [0, 0, 0, 0]
        for field: UInt64 in [1, 2, 3, 4, 1, 1, .max, 16] { header.appendInteger(field) }
        let salt = CRC32C.checksum(header, in: 8..<header.count)
        var pages: [UInt8] = []
        func add(_ page: [UInt8]) -> Range<Int> {
            let offset = headerSize + pages.count
            let start = salt ^ UInt32(offset)
            pages.appendInteger(page.withUnsafeBytes { CRC32C.checksum($0, from: start) })
            pages += page
            return offset..<headerSize + pages.count
        }
        var rest = input.dropFirst()
        var root = headerSize..<headerSize
        while let length = rest.popFirst() {
            root = add(Array(rest.prefix(Int(length))))
            rest = rest.dropFirst(Int(length))
        }
        _ = add([UInt8](repeating: .max, count: 32))  // This filter matches every subject.
        let height = max(1, Int(input.first ?? 0) % 8)
        for field in [0, 0, 1, 1, height, root.lowerBound, root.count] {
            header.appendInteger(UInt64(field))
        }
        header.setInteger(CRC32C.checksum(header, in: 8..<header.count), at: 4)
        return header + pages
    }

    private static func follow(
        _ target: IndexQuery.Target,
        in file: IndexFile,
        on disk: SimDisk
    ) throws(DiskError) {
        var next: IndexQuery? = IndexQuery(target, in: Sequence(2)..<Sequence(1_000), rowsMax: 3)
        while let query = next {
            let job = IndexJob.lookup([IndexLookup(query, files: [(file, false)])])
            guard case .answered(let results) = try job.run(on: disk),
                case .success(let answer) = results[0]
            else { return }
            let rows = answer.rows
            for position in 0..<rows.count {
                let sequences = rows.rows(position).map(\.sequence)
                invariant(sequences == Set(sequences).sorted(), "sequences ascend")
                invariant(sequences.allSatisfy(query.range.contains), "rows are in the range")
                guard position > 0 else { continue }
                let before = rows.subject(position - 1)
                invariant(
                    before.lexicographicallyPrecedes(rows.subject(position)),
                    "subjects ascend"
                )
            }
            next = answer.rest
        }
    }

    private static func finish(
        _ pass: IndexPass,
        on disk: SimDisk
    ) throws(DiskError) -> IndexJob.Result {
        var result = IndexJob.Result.advanced
        while case .advanced = result { result = try IndexJob.step(pass).run(on: disk) }
        return result
    }
}
