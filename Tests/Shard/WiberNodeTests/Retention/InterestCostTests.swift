import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Interest retention with many consumers")
struct InterestCostTests {
    private static let policy = #""retention":"interest""#

    /// The work of 100 acknowledgements of one consumer, beside others that do not need the messages.
    private func work(besides count: Int, _ settings: (Int) -> String) -> Int {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer(more: #""filter_subject":"s.own""#)
        harness.store(subjects: Array(repeating: "s.own", count: 101))
        harness.addConsumers((0..<count).map { ("O\($0)", settings($0)) })
        harness.store(subjects: (0..<count).map { "s.\($0)" })
        let worker = Worker(harness, on: 0)
        let subjects = worker.take(101)
        worker.confirm(subjects[..<1])
        worker.send(subjects[1...].map { "PUB \($0) 0\r\n\r\n" }.joined())
        let work = harness.work(for: .milliseconds(200)).total
        #expect(harness.contents().first == UInt64(count))
        return work
    }

    @Test(arguments: [true, false])
    func `an acknowledgement does not ask the other consumers`(areFiltered: Bool) {
        func settings(_ number: Int) -> String {
            areFiltered ? #""filter_subject":"s.\#(number)""# : #""deliver_policy":"new""#
        }
        #expect(
            work(besides: 200, settings) < work(besides: 2, settings) + 100 * 20 * WorkMeter.step
        )
    }

    /// A small budget makes the node leave most decisions to searches and sweeps.
    @Test(arguments: [8 << 20, 1 << 10], 1...2 as ClosedRange<UInt64>)
    func `a message stays exactly while a consumer needs it`(turnWork: Int, seed: UInt64) {
        let harness = NodeHarness.single(Self.policy) { $0.limits.turnWork = turnWork }
        var random = RandomSource(seed: seed)
        let letters = ["a", "b", "c", "d", "e"]
        let wanted = (0..<40).map { $0 % 8 == 0 ? nil : letters[$0 % 4] }
        harness.addConsumers(
            wanted.enumerated().map { number, letter in
                ("C\(number)", #""filter_subject":"\#(letter.map { "s." + $0 } ?? "")""#)
            }
        )
        var needed = [Set<UInt64>](repeating: [], count: wanted.count)
        var (open, last) = ([[String]](repeating: [], count: wanted.count), UInt64(0))
        var existing = Array(wanted.indices)
        for round in 0..<8 {
            let new = (0..<(round < 4 ? 30 : 0)).map { _ in letters[Int(random.next() % 5)] }
            harness.store(subjects: new.map { "s." + $0 })
            for letter in new {
                last += 1
                for number in existing where wanted[number] ?? letter == letter {
                    needed[number].insert(last)
                }
            }
            if round == 2 { harness.restart() }
            for number in existing.shuffled(using: &random) {
                let worker = Worker(harness, on: 0)
                let unread = needed[number].count - open[number].count
                if unread > 0, random.next() % 4 > 0 || round == 7 {
                    open[number] += worker.take(unread, from: "C\(number)")
                }
                let done = open[number].filter { _ in random.next() % 8 > 0 || round == 7 }
                open[number].removeAll { done.contains($0) }
                needed[number].subtract(done.compactMap { UInt64($0.split(separator: ".")[5]) })
                worker.confirm(done.shuffled(using: &random))
                harness.disconnect(worker.client)
            }
            let deleted = existing.remove(at: Int(random.next() % UInt64(existing.count)))
            harness.consumerAPI("DELETE.S.C\(deleted)")
            needed[deleted] = []
            harness.run(for: .milliseconds(300))
            let kept = Set(needed.joined())
            #expect(harness.contents()[..<2] == [UInt64(kept.count), kept.min() ?? last + 1])
        }
    }
}
