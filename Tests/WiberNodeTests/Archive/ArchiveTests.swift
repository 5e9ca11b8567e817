import Testing
import WiberBase

@testable import WiberNode

@Suite("What limits let go stays in the archive")
struct ArchiveTests {
    private func lab(seed: UInt64 = 1, hasArchive: Bool = true) -> NodeLab {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 50
        topic.isArchived = true
        var options = NodeLab.Options()
        options.seed = seed
        options.topics = [topic]
        options.hasArchive = hasArchive
        options.limits.archiveWait = .milliseconds(200)
        options.limits.archivePause = .milliseconds(100)
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        return lab
    }

    private func publish(_ lab: NodeLab, _ count: Int, at place: Int = 0) {
        let client = lab.connect(to: place)
        lab.ask(client, (0..<count).map { "PUB news message \($0)" })
        #expect(lab.answers(client).count { $0.hasPrefix("OK ") } == count)
    }

    private func metric(_ lab: NodeLab, _ name: String) -> Double {
        lab.machines.compactMap(\.core).flatMap { $0.metrics() }
            .filter { $0.name == "wiber_archive_" + name }.reduce(0) { $0 + $1.value }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `old messages are read at every node, by HISTORY and one by one`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        publish(lab, 400)
        #expect(lab.run { (0..<3).allSatisfy { lab.firstSequence("news", $0) == 351 } })
        #expect(try lab.archive.sequences(below: 351) == Array(1...350))
        for place in 0..<3 {
            #expect(lab.history(place, from: 1) == Array(1...400))
            #expect(lab.history(place, from: 340, limit: 20) == Array(340...359))
            #expect(lab.history(place, from: 7, limit: 3) == [7, 8, 9])
            #expect(lab.sequence(.at(Sequence(17)), at: place) == 17)
            #expect(lab.sequence(.at(Sequence(351)), at: place) == 351)
            #expect(lab.message(.at(Sequence(17)), at: place).contains("message 16"))
        }
    }

    @Test func `limits wait while the archive fails, and publishing goes on`() throws {
        let lab = lab()
        lab.archive.isFailing = true
        publish(lab, 300)
        _ = lab.run(within: .seconds(5)) { false }
        #expect(lab.firstSequence("news", 0) == 1)
        #expect(metric(lab, "failures_total") > 1)
        publish(lab, 100, at: 1)
        lab.archive.isFailing = false
        #expect(lab.run { (0..<3).allSatisfy { lab.firstSequence("news", $0) == 351 } })
        #expect(try lab.archive.sequences(below: 351) == Array(1...350))
    }

    @Test func `a store that hangs holds up no reader for ever, and nothing else`() {
        let lab = lab()
        publish(lab, 300)
        #expect(lab.run { lab.firstSequence("news", 0) == 251 })
        lab.archive.isHung = true
        publish(lab, 100)
        let reply = lab.ask(node: 1, "HISTORY news 1 10").first ?? ""
        #expect(reply.hasPrefix("ERR STORAGE The archive is not responding"), "\(reply)")
        #expect(lab.history(1, from: 300, limit: 3) == [300, 301, 302])
        #expect(lab.firstSequence("news", 0) == 251)
        lab.archive.isHung = false
        #expect(lab.run { lab.firstSequence("news", 0) == 351 })
        #expect(lab.history(1, from: 1, limit: 2) == [1, 2])
    }

    @Test func `without an archive limits wait, and the node says so once`() {
        let lab = lab(hasArchive: false)
        publish(lab, 200)
        _ = lab.run(within: .seconds(3)) { false }
        #expect(lab.firstSequence("news", 0) == 1)
        #expect(metric(lab, "topics_without") == 1)
        #expect(lab.history(0, from: 1).count == 200)
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a message that is removed during an export is not in the archive`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        lab.archive.isHung = true
        publish(lab, 200)
        #expect(lab.run { metric(lab, "exports_pending") == 1 })
        #expect(lab.administer(at: 1, .remove(topic: "news", Sequence(70))) == .done)
        lab.archive.isHung = false
        #expect(lab.run { (0..<3).allSatisfy { lab.firstSequence("news", $0) ?? 0 > 149 } })
        let kept = try lab.archive.sequences(below: lab.firstSequence("news", 0) ?? 0)
        #expect(!kept.contains(70))
        #expect(kept.count == (lab.firstSequence("news", 0) ?? 0) - 2)
        #expect(lab.history(2, from: 69, limit: 2) == [69, 71])
        let text = lab.message(.at(Sequence(70)), at: 0)
        #expect(text.contains("is not in the archive"), "\(text)")
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a leader that dies during an export leaves nothing out`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        lab.archive.isHung = true
        publish(lab, 200)
        #expect(lab.run { metric(lab, "exports_pending") == 1 })
        let leader = try #require(lab.leader("news"))
        lab.kill(leader)
        lab.archive.isHung = false
        let other = (leader + 1) % 3
        #expect(lab.run { lab.firstSequence("news", other) == 151 })
        lab.start(leader)
        #expect(lab.run { lab.isSettled("news") })
        #expect(try lab.archive.sequences(below: 151) == Array(1...150))
        for place in 0..<3 { #expect(lab.history(place, from: 1) == Array(1...200)) }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a leader archives nothing before an entry of its term is committed`(seed: UInt64) throws {
        let lab = lab(seed: seed)
        lab.archive.isFailing = true
        publish(lab, 200)
        lab.kill(try #require(lab.leader("news")))
        #expect(lab.run { lab.leader("news") != nil })
        lab.isolate(try #require(lab.leader("news")))
        // What it has decided may be void, and what an older leader has decided may be committed yet.
        lab.archive.isFailing = false
        _ = lab.run(within: .seconds(2)) { false }
        #expect(lab.archive.names.isEmpty)
        lab.heal()
        #expect(lab.run { !lab.archive.names.isEmpty })
    }

    @Test func `a damaged or missing object is an error for whoever reads it, and nothing else`()
        throws
    {
        let lab = lab()
        publish(lab, 200)
        #expect(lab.run { lab.firstSequence("news", 0) == 151 })
        let folder = try #require(lab.archive.objects.keys.first)
        let name = try #require(lab.archive.names.first)
        let whole = try #require(lab.archive.objects[folder]?[name])
        lab.archive.objects[folder]?[name]?[whole.count / 2] ^= 1
        let reply = lab.ask(node: 0, "HISTORY news 1 10").first ?? ""
        #expect(reply.hasPrefix("ERR STORAGE Archive object"), "\(reply)")
        #expect(lab.message(.at(Sequence(3)), at: 1).contains("is corrupt"))
        #expect(lab.history(0, from: 151, limit: 2) == [151, 152])
        lab.archive.objects[folder] = [:]
        #expect(lab.history(0, from: 1, limit: 2) == [151, 152])
        #expect(lab.message(.at(Sequence(3)), at: 1).contains("is not in the archive"))
    }

    @Test func `a purge waits for no archive`() throws {
        let lab = lab()
        lab.archive.isFailing = true
        publish(lab, 200)
        #expect(lab.administer(at: 0, .purge(topic: "news", before: Sequence(101))) == .done)
        #expect(lab.run { lab.firstSequence("news", 0) == 101 })
        lab.archive.isFailing = false
        #expect(lab.run { lab.firstSequence("news", 0) == 151 })
        #expect(try lab.archive.sequences(below: 151) == Array(101...150))
        #expect(lab.history(0, from: 1, limit: 2) == [101, 102])
    }
}
