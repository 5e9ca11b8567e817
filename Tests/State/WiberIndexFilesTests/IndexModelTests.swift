import TestDisk
import Testing
import WiberBase
import WiberIndexFiles
import WiberSubject

@Suite("Index files answer like a sorted array")
struct IndexModelTests {
    private static func subject(_ random: inout RandomSource) -> [UInt8] {
        guard random.next() % 4 != 0 else { return Array("a.b".utf8) }
        let tokens: [[UInt8]] = [[97], [98], [97, 98], [97, 0], [255], [], Array(100..<120)]
        let picked = (0...random.next() % 3).map { _ in tokens[Int(random.next() % 7)] }
        return Array(picked.joined(separator: [46]))
    }

    @Test(arguments: UInt64(0)..<12)
    func `random queries match the model, before and after a merge`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        let harness = IndexHarness(pageSize: [16, 64, 4_096][Int(seed % 3)])
        let first: UInt64 = seed % 4 == 0 ? .max - 2_000 : 1
        var end = first
        var model: [ModelRow] = []
        var files: [IndexFile] = []
        for _ in 0...seed % 5 {
            let range = end..<end + 2 + random.next() % 200
            let rows = range.map { _ in
                ModelRow(
                    subject: Self.subject(&random),
                    sequence: .random(in: range, using: &random)
                )
            }
            files.append(try harness.write(Set(rows).sorted(), range))
            model += Set(rows)
            end = range.upperBound
        }
        model.sort()
        try compare(files.shuffled(using: &random), model, first...end, harness, &random)

        let output = harness.blank(first + 1..<end)
        let merged = try harness.finish(
            IndexPass(merging: files, into: output) { $0.rawValue % 3 == 0 }
        )
        model.removeAll { $0.sequence == first || $0.sequence % 3 == 0 }
        #expect(merged.rowCount == model.count)
        #expect(merged.subjectCount == Set(model.map(\.subject)).count)
        #expect(merged.last == IndexHarness.last)
        #expect(harness.directory.files.contains(merged))
        try compare([merged], model, first...end, harness, &random)
    }

    private func compare(
        _ files: [IndexFile],
        _ model: [ModelRow],
        _ bounds: ClosedRange<UInt64>,
        _ harness: IndexHarness,
        _ random: inout RandomSource
    ) throws {
        let patterns = [">", "*", "a.>", "a.*", "*.b", "a.b", "ab.*.a", "zz.>", "b"]
        for round in 0..<18 {
            let ends = (0..<2).map { _ in UInt64.random(in: bounds, using: &random) }.sorted()
            let range = round % 2 == 0 ? 0..<UInt64.max : ends[0]..<ends[1]
            let most = [1, 7, 1_000][Int(random.next() % 3)]
            let inRange = model.filter { range.contains($0.sequence) }
            let subject = Self.subject(&random)
            let rows = inRange.filter { $0.subject == subject }
            let oldest = try harness.answers(.oldest(of: subject), files, in: range, rowsMax: most)
            let newest = try harness.answers(.newest(of: subject), files, in: range, rowsMax: most)
            #expect(Array(oldest.joined()) == rows)
            #expect(Array(newest.reversed().joined()) == rows)
            #expect(oldest.count == max(1, (rows.count + most - 1) / most))
            #expect(newest.count == oldest.count)

            let walk = SubjectWalk(pattern: Array(patterns[round % patterns.count].utf8))
            var steps = 0
            let matches = inRange.filter { row in
                row.subject.withUnsafeBytes { walk.matches($0, steps: &steps) }
            }
            let walked = try harness.answers(
                .walk(walk, from: .zero),
                files,
                in: range,
                rowsMax: most
            )
            #expect(Array(walked.joined()) == matches)
        }
    }

    @Test(arguments: [16, 4_096])
    func `subjects may be longer than a page`(pageSize: Int) throws {
        let harness = IndexHarness(pageSize: pageSize)
        let rows = (0..<UInt8(24)).map { number in
            let subject = [UInt8](repeating: 97 + number / 4, count: 65_534) + [97 + number / 2]
            return ModelRow(subject: subject, sequence: UInt64(number) + 1)
        }
        let file = try harness.write(rows, 1..<25)
        let walked = try harness.answers(.matching(">"), [file])
        #expect(walked.count > 1)
        #expect(Array(walked.joined()) == rows)
        #expect(try harness.answers(.newest(of: rows[8].subject), [file]) == [[rows[8], rows[9]]])
    }

    @Test func `queries skip the pages of a large subject`() throws {
        let harness = IndexHarness(pageSize: 128)
        let rows = ModelRow.sorted(1..<10_000) { $0 < 9_999 ? "a.big" : "b.small" }
        let file = try harness.write(rows, 1..<10_000, batch: 10_000)
        let big = rows[0].subject
        for target in [.oldest(of: big), .newest(of: big), IndexQuery.Target.matching(">")] {
            let before = harness.disk.bytesRead
            let answers = try harness.answers(target, [file], in: 5_000..<5_001)
            #expect(Array(answers.joined()) == [rows[4_999]])
            #expect(harness.disk.bytesRead - before < 10 * 128)
        }
        #expect(try harness.answers(.matching("*.small"), [file]) == [[rows[9_998]]])
    }

    @Test func `a walk without matches ends each answer after limited work`() throws {
        let harness = IndexHarness()
        let file = try harness.write(ModelRow.sorted(1..<500) { "k.\($0)" }, 1..<500)
        #expect(try harness.answers(.matching("*.none"), [file]).count > 10)
        #expect(try harness.answers(.matching("j.*"), [file]).count == 1)
    }

    @Test func `a filter matches its subjects and few others, when built, loaded or on disk`()
        throws
    {
        let harness = IndexHarness()
        let file = try harness.write(ModelRow.sorted(1..<2_001) { "k.\($0)" }, 1..<2_001)
        let built = try #require(harness.filter)
        try harness.finish(IndexPass(loadingFilterOf: file))
        let loaded = try #require(harness.filter)
        #expect(loaded.byteCount == 3_008)
        var matches: [Int] = []
        for number in stride(from: 1, to: 4_001, by: 4) {
            let subject = Array("k.\(number)".utf8)
            let probe = subject.withUnsafeBytes { IndexFilter.Probe($0, seed: IndexHarness.seed) }
            let before = harness.disk.bytesRead
            let rows = try harness.answers(.newest(of: subject), [file])
            #expect(rows[0].count == (number < 2_001 ? 1 : 0))
            #expect(built.mayContain(probe) == loaded.mayContain(probe))
            if built.mayContain(probe) {
                matches.append(number)
            } else {
                #expect(harness.disk.bytesRead - before <= 516)
            }
        }
        #expect(matches.count { $0 < 2_001 } == 500)
        #expect(matches.count < 510)
    }

    @Test func `a rewrite leaves no trace of a subject without rows`() throws {
        let harness = IndexHarness()
        let rows = ModelRow.sorted(1..<400) { $0 % 2 == 0 ? "m.secret" : $0 < 200 ? "a" : "z" }
        let file = try harness.write(rows, 1..<400)
        #expect(harness.disk.bytes(file.path).contains("secret".utf8))
        let pass = IndexPass(merging: [file], into: harness.blank(1..<400)) { $0.rawValue % 2 == 0 }
        #expect(!harness.disk.bytes(try harness.finish(pass).path).contains("sec".utf8))
    }

    @Test func `a file without rows still covers its range`() throws {
        let harness = IndexHarness()
        let file = try harness.write([], 1..<9)
        #expect(harness.directory.files == [file])
        #expect(try harness.finish(IndexPass(verifying: file)) == file)
        #expect(try harness.answers(.matching(">"), [file]) == [[]])
    }

    @Test func `the encoding is frozen`() throws {
        let harness = IndexHarness(pageSize: 16)
        // The hash of the filter treats subjects of different lengths differently.
        let rows = ModelRow.sorted(1..<31) { String(repeating: "k", count: 1 + Int($0 % 23)) }
        let file = try harness.write(rows, 1..<31)
        let differences = try Recording.differences(
            of: "index",
            [file],
            encode: { $1 += harness.disk.bytes($0.path) },
            decode: { reader in
                harness.disk.set(file.path, Array(reader.bytes))
                return harness.directory.files.first
            }
        )
        #expect(differences == [])
        #expect(file.path == "subjects/5-1-31-1.idx")
        #expect(Array(try harness.answers(.matching(">"), [file]).joined()) == rows)
    }
}
