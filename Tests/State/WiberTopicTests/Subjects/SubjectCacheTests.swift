import Testing
import WiberBase

@testable import WiberSubject
@testable import WiberTopic

@Suite("The subjects in memory are a cache of the index files")
struct SubjectCacheTests {
    private func expecting(_ sequence: UInt64, of pattern: String? = nil) -> PublishConditions {
        var conditions = PublishConditions()
        conditions.lastSubjectSequence = sequence
        conditions.subject = pattern.map { Array($0.utf8) }
        return conditions
    }

    private var rollup: PublishConditions {
        var conditions = PublishConditions()
        conditions.rollup = .subject
        return conditions
    }

    /// A leader that has evicted one message on `t.first` and `count` messages on `t.a`.
    private func evicted(_ count: Int, limit: UInt64? = nil) -> CachingLeader {
        let leader = CachingLeader(limit: limit, rowsMax: 512)
        leader.publish("t.first")
        for _ in 0..<count { leader.publish("t.a") }
        leader.commit()
        leader.spill()
        #expect(leader.budget.used == 0)
        #expect(leader.budget.unwrittenBytes == 0)
        return leader
    }

    @Test func `a prefetch repeats a read only if an eviction has outdated its answer`() throws {
        let leader = evicted(1, limit: 1)
        let loader = try #require(leader.topic.subjectLoader)
        @discardableResult
        func load(_ subject: String, for purpose: SubjectLoader.Purpose) -> Bool {
            defer { leader.files.answerAll() }
            return Array(subject.utf8).withUnsafeBytes {
                loader.load($0, .rows, for: purpose, in: &leader.topic)
            }
        }
        load("t.a", for: .prefetch)
        load("t.a", for: .prefetch)
        #expect(leader.files.readCount == 1)
        load("t.new", for: .run)
        leader.publish("t.new")
        leader.topic.releaseSubjects(of: .run, count: 1)
        leader.commit()
        leader.spill()
        load("t.a", for: .prefetch)
        let isLoaded = load("t.a", for: .ownMessage)
        #expect(isLoaded)
        #expect(leader.files.readCount == 2)
    }

    @Test func `making space for a publish does not copy the index`() {
        let leader = CachingLeader()
        for number in 0..<100 { leader.publish("t.\(number)") }
        let before = leader.topic.subjects.index?.entries.address
        leader.topic.releaseSubjects(of: .run, count: 1)
        let after = leader.topic.subjects.index?.entries.address
        #expect(after == before)
    }

    @Test func `a bucket keeps its index files while it is closed or a standby`() {
        let leader = evicted(1, limit: 1)
        let settings = leader.topic.configuration
        leader.topic.configure(settings.parked)
        #expect(leader.topic.storedRows === leader.files)
    }

    @Test(arguments: UInt64(0)..<12)
    func `conditions, limits and rollups agree with a model`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        let limit: UInt64? = seed % 3 == 0 ? nil : seed % 3
        let leader = CachingLeader(limit: limit)
        leader.files.hasFilters = seed % 2 == 0
        var live: [(sequence: UInt64, subject: String)] = []
        var committed = live
        func matches(_ pattern: String, _ subject: String) -> Bool {
            pattern == subject || pattern.hasSuffix("*") && subject.hasPrefix(pattern.dropLast())
        }
        func pick() -> String { "t.\(random.next() % 3).\(Array("abcd*")[Int(random.next() % 5)])" }
        for _ in 0..<150 {
            let (subject, other, rollsUp) = (pick(), pick(), random.next() % 8 == 0)
            let name = rollsUp || !subject.hasSuffix("*") ? subject : "t.0.a"
            leader.load([(other, .newest)] + (rollsUp || limit != nil ? [(name, .rows)] : []))
            let newest = live.last { matches(other, $0.subject) }?.sequence ?? 0
            let wrong = leader.publish(name, expecting(newest + 1, of: other))
            try #require(wrong == .conflict(actual: Sequence(newest)))
            let sequence = leader.topic.admittedNextSequence.rawValue
            leader.publish(name, rollsUp ? rollup : expecting(newest, of: other))
            leader.topic.releaseSubjects(of: .run, count: 1)
            if rollsUp { live.removeAll { matches(name, $0.subject) } }
            live.append((sequence, name))
            let own = live.indices.filter { live[$0].subject == name }
            if own.count > limit ?? .max { live.remove(at: own[0]) }
            switch random.next() % 8 {
            case 0:
                leader.spill()
                leader.failOver()
                live = committed
            case 1:
                let gone = live.remove(at: Int(random.next() % UInt64(live.count)))
                leader.topic.remove(Sequence(gone.sequence), length: 1)
            case 2: _ = leader.topic.sweepSubjects(most: 8, isLeader: true)
            case 3: leader.spill()
            case _:
                leader.commit()
                committed = live
            }
            let found = (1...sequence).filter { leader.topic.isLive(Sequence($0)) }
            try #require(found == live.map(\.sequence))
        }
        #expect(leader.files.readCount > 0)
    }

    @Test func `a subject that is not loaded never counts as absent`() {
        let leader = evicted(1, limit: 1)
        for conditions in [expecting(0), expecting(0, of: "t.a"), expecting(0, of: "t.*"), rollup] {
            #expect(leader.publish("t.a", conditions) == .refused(.subjectsUnknown))
        }
        var settings = leader.topic.configuration
        settings.stream.discardsNewPerSubject = true
        leader.topic.configure(settings)
        #expect(leader.publish("t.a") == .refused(.subjectsUnknown))
        leader.load([("t.a", .rows)])
        #expect(leader.publish("t.a") == .refused(.quotaOfSubject))
    }

    @Test func `a condition reads one row, and none for a new subject`() {
        let leader = evicted(100)
        leader.load([("t.a", .newest), ("t.new", .newest)])
        #expect(leader.files.readCount == 1)
        #expect(leader.budget.used < 500)
        #expect(leader.publish("t.a", expecting(0)) == .conflict(actual: Sequence(101)))
        #expect(leader.publish("t.new", expecting(1)) == .conflict(actual: .zero))
    }

    @Test func `the pins of an abandoned run expire`() {
        let leader = evicted(1)
        leader.load([("t.a", .newest)])
        for second in UInt64(1)...3 {
            leader.topic.continueSubjectWork(now: Instant.zero + .seconds(second), most: 0)
        }
        leader.spill()
        #expect(leader.budget.used == 0)
        #expect(!leader.topic.hasSubjectWork)
    }

    @Test(arguments: [("", 16_400), (".*", 20)])
    func `the reads of runs that gave up do not pile up`(suffix: String, count: Int) throws {
        let leader = evicted(1)
        leader.files.hasFilters = false
        let loader = try #require(leader.topic.subjectLoader)
        func load(_ number: Int) {
            Array("t.\(number)\(suffix)".utf8).withUnsafeBytes {
                _ = loader.load(matching: $0, .newest, for: .run, in: &leader.topic)
            }
        }
        for number in 0..<count { load(number) }
        leader.topic.releaseSubjects(of: .run, count: 1)
        load(0)
        #expect(leader.files.readCount == count + 1)
    }

    @Test func `a large limit is enforced without loading the subject`() {
        let leader = evicted(4_000, limit: 4_000)
        leader.load([("t.a", .rows)])
        for _ in 0..<3 { leader.publish("t.a") }
        leader.finishRemovals()
        #expect(leader.budget.used < 40_000)
        #expect(leader.topic.liveMessages == 4_001)
        #expect(leader.topic.firstKept(from: Sequence(2)) == Sequence(5))
    }

    @Test(arguments: [false, true])
    func `a large rollup continues in the background`(failsOver: Bool) throws {
        let leader = evicted(4_000)
        leader.load([("t.a", .rows)])
        leader.publish("t.a", rollup)
        leader.commit()
        let chunk = try #require(leader.log.last)
        #expect(chunk.header.continuesRollup)
        if failsOver {
            leader.failOver()
            leader.spill()
            let next = leader.topic.prepareRollups()
            #expect(next == Sequence(4_002))
            leader.topic.finishRollups(in: chunk) { _ in true }
        }
        // Neither a fence nor a relocation may take the empty queue for the end of the rollup.
        #expect(leader.topic.removalQueueCount == 0)
        #expect(leader.topic.owesRemovals)
        #expect(!RelocationPass.hasFinishedRollups(leader.topic))
        leader.finishRemovals()
        #expect(!leader.topic.owesRemovals)
        #expect(leader.topic.liveMessages == 2)
    }

    @Test func `only the topic with many unwritten rows waits, and a follower falls behind`() {
        let budget = SubjectBudget(limit: 16_000)
        let (large, small) = (CachingLeader(sharing: budget), CachingLeader(sharing: budget))
        small.publish("t.a")
        for number in 0..<40 {
            large.publish("t.\(number)")
            large.commit()
        }
        #expect(large.topic.awaitsIndexWrite)
        #expect(!small.topic.awaitsIndexWrite)
        large.spill()
        #expect(!large.topic.awaitsIndexWrite)

        let follower = CachingLeader(sharing: budget)
        for chunk in large.log { follower.topic.follow(chunk) }
        // A follower may have more unwritten rows than its leader, or it could never gain on it.
        #expect(follower.topic.awaitsIndexWrite)
        #expect(follower.topic.isIndexComplete)
        for number in 40..<240 {
            large.publish("t.\(number)")
            large.commit()
            if number.isMultiple(of: 10) { large.spill() }
        }
        for chunk in large.log.dropFirst(40) { follower.topic.follow(chunk) }
        #expect(!follower.topic.isIndexComplete)
        follower.spill()
        while let next = IndexFeed.prepareRead(in: &follower.topic) {
            IndexFeed.add(large.log[Int(next.rawValue) - 1], in: &follower.topic)
            follower.spill()
        }
        #expect(follower.topic.isIndexComplete)
    }
}
