import Testing
import WiberBackup
import WiberBase
import WiberReplica
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("A restored topic that reads the archive in place")
struct BorrowedArchiveTests {
    private let lender = TieredTopic(nodes: 3)
    private let blocks: [[UInt8]]
    private var objects = ObjectBlock()

    private var harness: NodeHarness { lender.harness }
    private var holds: [ArchiveHold] {
        (try? ArchiveHold.all(in: lender.folder, on: harness.archive)) ?? []
    }

    /// Begins to restore `S` as `copy`, which is to borrow all objects but the newest.
    init() throws {
        lender.fill()
        blocks = lender.harness.backUp("S", at: lender.leader)
        for var range in lender.ranges.dropLast() {
            range.name.lender = 1
            objects.entry.ranges.append(range)
            objects.totals.add(
                BackupTotals(messages: UInt64(range.messages), bytes: UInt64(range.bodyBytes))
            )
        }
        var copy = try NodeHarness.topic(blocks).restored(as: "copy")
        (copy.subjects, copy.borrowed.folders) = ([], [lender.folder])
        copy.borrowed.end = objects.entry.sequences.upperBound
        lender.command(.createTopic(copy))
    }

    private func finish() {
        for block in [objects.encoded, objects.encoded] + blocks.dropFirst() {
            let outcome = harness.importBlock(block, to: "copy", at: 0)
            #expect(outcome == .done)
        }
        lender.command(.finishRestore(topic: "copy"))
        harness.run(for: .seconds(2))
    }

    private func expectCopy(_ sequences: [UInt64]) {
        for node in 0..<3 {
            let isRight = lender.history(node, of: "copy") == sequences
            #expect(isRight, "n\(node + 1) serves other messages")
        }
    }

    private func restart() {
        lender.restart()
        let isSettled = harness.run { harness.isSettled("copy") }
        #expect(isSettled)
    }

    @Test func `the lender deletes nothing until the borrower no longer needs it`() {
        finish()
        let borrowed = lender.ranges.dropLast().map { lender.path($0.name) }
        lender.command(.purge(topic: "S", before: Sequence(501)))
        harness.run(for: .seconds(10))
        restart()
        expectCopy(Array(1...500))
        lender.command(.purge(topic: "copy", before: Sequence(501)))
        let isGone = harness.eventually {
            borrowed.allSatisfy { harness.archive.objects[$0] == nil }
        }
        #expect(isGone && holds.isEmpty)
    }

    @Test func `the borrower changes nothing of the lender`() {
        finish()
        let before = lender.ranges.map { harness.archive.objects[lender.path($0.name)] }
        lender.command(.erase(topic: "copy", Sequence(100)))
        lender.command(.purge(topic: "copy", before: Sequence(50)))
        harness.run(for: .seconds(10))
        restart()
        expectCopy((50...500).filter { $0 != 100 })
        lender.command(.deleteTopic(name: "copy"))
        let isReleased = harness.eventually(within: 200) { holds.isEmpty }
        let isSame = lender.ranges.map { harness.archive.objects[lender.path($0.name)] } == before
        #expect(isReleased && isSame)
        lender.expectAll()
    }

    @Test func `objects that the lender has already given up are refused`() {
        lender.command(.purge(topic: "S", before: Sequence(200)))
        let isTidy = harness.eventually { lender.isTidy && !lender.isStored(1) }
        let outcome = harness.importBlock(objects.encoded, to: "copy", at: 0)
        #expect(isTidy && "\(outcome ?? .done)".contains("has no object"))
    }
}
