import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

/// A topic whose rows move to files on request, beside a plain list of its messages.
private final class SplitTopic {
    static let everything = Sequence.zero..<Sequence(.max)

    var topic = TopicState(configuration: configuration())
    let files: MemoryStoredRows
    private var messages: [(subject: String, sequence: Sequence)] = []
    private var entryCount: UInt64 = 0

    init(rowsMax: Int = 3) {
        files = MemoryStoredRows(rowsMax: rowsMax)
        _ = topic.prepareIndex()
        topic.useStoredRows(files, before: .zero)
    }

    /// The subjects `t.0` to `t.9` with random histories, of which the older parts are in files.
    convenience init(_ random: inout RandomSource) {
        self.init(rowsMax: Int.random(in: 1...30, using: &random))
        files.hasFilters = Bool.random(using: &random)
        for round in 0..<8 {
            publish((0..<9).map { _ in "t.\(Int.random(in: 0..<10, using: &random))" })
            if let some = live().randomElement(using: &random) { topic.remove(some, length: 6) }
            publish(["t.\(round).other", "t.3", "t.3"])
            if round == 2 || Bool.random(using: &random) { store() }
        }
    }

    /// The messages of one subject, or of all that match `t.*`.
    func live(_ subject: String? = nil) -> [Sequence] {
        messages.filter { subject == nil ? $0.subject.utf8.count == 3 : $0.subject == subject }
            .map(\.sequence).filter { topic.isLive($0) }
    }

    func publish(_ subjects: [String]) {
        for subject in subjects {
            if !topic.fits(length: 64, wall: Timestamp(1)) { commit() }
            messages.append((subject, topic.admittedNextSequence))
            _ = topic.publish("x", subject: subject, wall: 1)
        }
        commit()
    }

    /// Replaces the messages of some subjects in one chunk.
    func overwrite(_ subjects: String...) {
        for sequence in subjects.flatMap({ live($0) }) { topic.remove(sequence, length: 6) }
        publish(subjects)
    }

    /// Moves all rows to the files, and none stays in memory.
    func store() {
        var extraction = RowExtraction(topic.unwrittenSequences)
        while !extraction.isDone, topic.extractRows(&extraction, most: 1 << 20) != nil {}
        files.add(extraction.rows)
        topic.didStoreRows(before: extraction.range.upperBound)
        topic.subjects.index = MessageIndex(storedBefore: topic.storedBefore, seed: 0)
    }

    /// Repeats `step` until it returns `true`, and runs `meanwhile` before each answer.
    func drive(meanwhile: () -> Void = {}, step: () -> Bool) {
        for _ in 0..<1_000 {
            if step() { return }
            meanwhile()
            files.answerAll()
        }
        Issue.record("the cursor makes no progress")
    }

    func results(of start: MessageSearch, most: Int = 64, meanwhile: () -> Void = {}) -> [Sequence]
    {
        var search = start
        drive(meanwhile: meanwhile) {
            _ = search.advance(in: topic, most: most)
            return search.isDone
        }
        return (0..<search.count).compactMap { _ in search.popFirst() }
    }

    func purge(_ pattern: String, keep: UInt64, meanwhile: () -> Void = {}) {
        let purge = SubjectPurge(pattern: Array(pattern.utf8), before: Sequence(.max), keep: keep)
        var progress = SubjectPurge.Progress()
        drive(meanwhile: meanwhile) {
            topic.purge(purge, &progress)
            return progress.isDecided
        }
    }

    /// Writes another file, with a row that `t.*` does not match.
    func storeOther() {
        publish(["t.5.other"])
        store()
    }

    private func commit() {
        entryCount += 1
        topic.applied(topic.finished(at: entryCount))
    }
}

@Suite("Cursors over index files and memory")
struct SubjectCursorTests {
    private let keys = (0..<10).map { "t.\($0)" }

    private func search(
        _ goal: MessageSearch.Goal,
        _ pattern: String,
        in range: Range<Sequence> = SplitTopic.everything
    ) -> MessageSearch {
        MessageSearch(goal, walks: [SubjectWalk(pattern: Array(pattern.utf8))], in: range)
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `searches agree with a model, even if a file is written during each read`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let split = SplitTopic(&random)
        let range = seed.isMultiple(of: 3) ? Sequence(20)..<Sequence(80) : SplitTopic.everything
        let most = Int.random(in: 1...100, using: &random)
        for (pattern, subjects) in [("t.*", keys), ("t.3", ["t.3"]), ("t.x", [])] {
            let histories = subjects.map { split.live($0).filter { range.contains($0) } }
            let all = histories.joined().sorted()
            let cases: [(MessageSearch.Goal, [Sequence])] = [
                (.all, all), (.oldest, Array(all.prefix(1))), (.newest, Array(all.suffix(1))),
                (.newestOfEach, histories.compactMap(\.last).sorted()),
            ]
            for (goal, expected) in cases {
                let found = split.results(of: search(goal, pattern, in: range), most: most) {
                    if seed.isMultiple(of: 2) { split.storeOther() }
                }
                #expect(found == expected, "\(goal) of \(pattern)")
            }
        }
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `a purge keeps the newest messages of each subject`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let split = SplitTopic(&random)
        let expected = keys.flatMap { split.live($0).suffix(Int(seed % 5)) }.sorted()
        split.purge("t.*", keep: seed % 5) { if seed.isMultiple(of: 2) { split.storeOther() } }
        #expect(split.live() == expected)
        #expect(split.live("t.0.other").count == 1)
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>, [SubjectScan.Use.newest, .count])
    func `a listing misses no key that is overwritten meanwhile`(seed: UInt64, use: SubjectScan.Use)
    {
        var random = RandomSource(seed: seed)
        let split = SplitTopic(rowsMax: Int(seed))
        split.publish(keys)
        split.store()
        var scan = SubjectScan(pattern: Array("t.*".utf8), for: use)
        var listed: [String] = []
        split.drive {
            split.overwrite(keys[Int.random(in: 0..<10, using: &random)])
            if Bool.random(using: &random) { split.store() }
            split.files.drop { split.topic.isRemoved($0) }
        } step: {
            _ = scan.advance(in: split.topic, SplitTopic.everything, most: 2) { found in
                let subject = String(decoding: found.subject, as: UTF8.self)
                if found.count > 0, use == .newest || listed.last != subject {
                    listed.append(subject)
                }
            }
            return scan.isDone
        }
        #expect(listed == keys)
    }

    @Test(arguments: [MessageSearch.Goal.newest, .oldest], [false, true])
    func `a get finds a key that is overwritten during its read`(
        goal: MessageSearch.Goal,
        isStoredAgain: Bool
    ) {
        let split = SplitTopic()
        split.publish(keys)
        split.store()
        let found = split.results(of: search(goal, "t.4")) {
            guard split.live("t.4") == [Sequence(5)] else { return }
            split.overwrite("t.4")
            if isStoredAgain { split.store() }
            split.files.drop { split.topic.isRemoved($0) }
        }
        #expect(found == [Sequence(11)])
    }

    @Test(arguments: [MessageSearch.Goal.oldest, .all])
    func `a search skips no message that arrives behind its cursor`(goal: MessageSearch.Goal) {
        let split = SplitTopic()
        split.publish(keys + ["t.5.other"])
        let start = search(goal, "t.*", in: Sequence(11)..<Sequence(.max))
        let found = split.results(of: start, most: 3 * MessageIndex.subjectSteps) {
            if split.live("t.0").count == 1 { split.publish(["t.0", "t.9"]) }
        }
        let expected: [UInt64] = goal == .all ? [12, 13] : [12]
        #expect(found.map(\.rawValue) == expected)
    }

    @Test func `a cold get takes one read, and other gets take none`() {
        let split = SplitTopic()
        split.publish(keys + keys)
        split.store()
        split.publish(["t.1"])
        #expect(split.results(of: search(.newest, "t.1")) == [Sequence(21)])
        #expect(split.results(of: search(.newest, "t.x")).isEmpty)
        #expect(split.files.readCount == 0)
        let found = split.results(of: search(.newest, "t.2")) { split.storeOther() }
        #expect(found == [Sequence(13)])
        #expect(split.files.readCount == 1)
    }

    @Test(arguments: ["t.9", "t.*"])
    func `a read without an answer is repeated`(pattern: String) {
        let split = SplitTopic()
        split.publish(keys)
        split.store()
        let found = split.results(of: search(.newest, pattern)) {
            if split.files.readCount == 1 { split.files.discardAll() }
        }
        #expect(found == [Sequence(10)])
    }

    @Test func `a walk that needs one end skips the rest of a large subject`() {
        let split = SplitTopic()
        split.publish(["t.0"] + Array(repeating: "t.1", count: 300) + ["t.2"])
        split.store()
        #expect(split.results(of: search(.newestOfEach, "t.*")).map(\.rawValue) == [1, 301, 302])
        #expect(split.files.readCount == 4)
    }

    @Test func `a purge of a subject with many parts deletes the oldest messages first`() {
        let split = SplitTopic(rowsMax: 1_000)
        let half = Array(repeating: "t.1", count: SubjectCursor.rowsMax + 52)
        split.publish(half)
        split.store()
        split.publish(half)
        split.purge("t.*", keep: 2_200) {
            #expect(split.live().first == Sequence(UInt64(split.topic.removalQueueCount + 1)))
        }
        #expect(split.live().first == Sequence(2_001))
        #expect(split.live().count == 2_200)
    }

    @Test func `a snapshot does not split a change that arrives between two reads`() {
        let split = SplitTopic()
        split.publish(keys)
        split.store()
        let walks = ["t.1", "t.2"].map { SubjectWalk(pattern: Array($0.utf8)) }
        let found = split.results(of: MessageSearch(snapshotOf: walks, in: SplitTopic.everything)) {
            guard split.files.readCount == 2, split.live("t.1") == [Sequence(2)] else { return }
            split.overwrite("t.1", "t.2")
        }
        #expect(found == [Sequence(11), Sequence(12)])
    }
}
