import TestDisk
import Testing
import WiberBase
import WiberIndexFiles
import WiberLog
import WiberSubject

/// A row of the model, which is a sorted array.
struct ModelRow: Hashable, Comparable {
    var subject: [UInt8]
    var sequence: UInt64

    var length: UInt32 { UInt32.max >> (sequence % 33) }

    static func < (left: Self, right: Self) -> Bool {
        guard left.subject != right.subject else { return left.sequence < right.sequence }
        return left.subject.lexicographicallyPrecedes(right.subject)
    }

    /// Returns the sorted rows of the messages in a range.
    static func sorted(_ range: Range<UInt64>, subject: (UInt64) -> String) -> [ModelRow] {
        range.map { ModelRow(subject: Array(subject($0).utf8), sequence: $0) }.sorted()
    }
}

/// Runs the jobs of index files on a disk in memory.
final class IndexHarness {
    struct FullDisk: Error {}
    struct Damaged: Error, Equatable { let path: String }

    static let store = UniqueID(high: 1, low: 2)
    static let seed: UInt64 = 9
    static let last = EntryID(index: LogIndex(70), term: Term(3))

    let disk: MemoryDisk
    /// The filter of the last pass.
    private(set) var filter: IndexFilter?
    private let pageSize: Int
    private var number: UInt64 = 0

    init(pageSize: Int = 32, disk: MemoryDisk = MemoryDisk()) {
        self.pageSize = pageSize
        self.disk = disk
    }

    var directory: IndexDirectory { IndexDirectory(on: disk, store: Self.store) }

    func blank(_ range: Range<UInt64>) -> IndexFile {
        number += 1
        return IndexFile(
            store: Self.store,
            group: GroupID(5),
            seed: Self.seed,
            range: Sequence(range.lowerBound)..<Sequence(range.upperBound),
            last: EntryID(index: LogIndex(1), term: Term(1)),
            number: number,
            pageSize: pageSize
        )
    }

    func write(_ rows: [ModelRow], _ range: Range<UInt64>, batch: Int = 25) throws -> IndexFile {
        let pass = IndexPass(writing: blank(range))
        for start in stride(from: 0, to: rows.count, by: batch) {
            var part = SubjectRows()
            var previous: [UInt8]?
            for model in rows[start...].prefix(batch) {
                let row = MessageIndex.Row(sequence: Sequence(model.sequence), length: model.length)
                if model.subject == previous {
                    part.append(row)
                } else {
                    model.subject.withUnsafeBytes { part.append($0, row) }
                }
                previous = model.subject
            }
            try run(.write(pass, part, last: Self.last))
        }
        return try finish(pass)
    }

    @discardableResult
    func finish(_ pass: IndexPass) throws -> IndexFile {
        while true {
            guard case .finished(let file, let built) = try run(.step(pass)) else { continue }
            filter = built
            return file
        }
    }

    func zero(_ path: String) throws {
        var offset = 0
        while case .zeroed(let end) = try run(.zero(path: path, from: offset)) { offset = end }
    }

    @discardableResult
    func run(_ job: IndexJob) throws -> IndexJob.Result {
        let result = try job.run(on: disk)
        if case .damaged(let path) = result { throw Damaged(path: path) }
        if case .noSpace = result { throw FullDisk() }
        return result
    }

    func results(_ lookups: [IndexLookup]) throws -> [Result<IndexAnswer, IndexDamage>] {
        if case .answered(let results) = try run(.lookup(lookups)) { results } else { [] }
    }

    /// Follows a query to its end, and returns the rows of each answer.
    func answers(
        _ target: IndexQuery.Target,
        _ files: [IndexFile],
        in range: Range<UInt64> = 0..<UInt64.max,
        rowsMax: Int = .max
    ) throws -> [[ModelRow]] {
        let sequences = Sequence(range.lowerBound)..<Sequence(range.upperBound)
        var next: IndexQuery? = IndexQuery(target, in: sequences, rowsMax: rowsMax)
        var all: [[ModelRow]] = []
        while let query = next {
            let answer = try results([IndexLookup(query, files: files.map { ($0, false) })])[0]
                .get()
            var rows: [ModelRow] = []
            for position in 0..<answer.rows.count {
                let subject = Array(answer.rows.subject(position))
                if subject == rows.last?.subject { Issue.record("A subject is listed twice.") }
                for row in answer.rows.rows(position) {
                    rows.append(ModelRow(subject: subject, sequence: row.sequence.rawValue))
                    if row.length != rows.last?.length {
                        Issue.record("\(row) has a wrong length.")
                    }
                }
            }
            #expect(rows.count <= rowsMax)
            all.append(rows)
            next = answer.rest
        }
        return all
    }
}

extension IndexQuery.Target {
    static func matching(_ pattern: String) -> Self {
        .walk(SubjectWalk(pattern: Array(pattern.utf8)), from: .zero)
    }
}
