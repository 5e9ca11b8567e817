import Testing
import WiberBase

@testable import WiberConsumer

@Suite("The leader's list of a queue's workers")
struct WorkerRosterTests {
    private let rig = Rig()

    init() {
        rig.host.isJobQueue = true
        rig.host.deletions.explainsGaps = false
        rig.create { $0.deadLetterTopic = "q" }
        rig.publish("a", "b", "c")
    }

    private var survey: WorkerSurvey { QueueWorkers.survey(&rig.dispatcher, rig.host) }

    @discardableResult
    private func note(_ id: UInt64, name: String = "") -> UInt64 {
        WorkerIdentity(id: id, node: nil, name: name, address: "").encoded.withUnsafeBytes {
            QueueWorkers.noteRequest(from: $0, &rig.dispatcher, rig.host)
        }
    }

    @Test func `a flood of names is bounded, is reported, and makes space again`() {
        let most = UInt64(WorkerRoster.countMax)
        #expect((1...most).allSatisfy { note($0) == $0 })
        #expect(note(most + 1) == 0 && note(1) == 1)
        #expect(survey.workers.count == most && survey.isIncomplete)
        let bytes = rig.dispatcher.memoryBytes
        rig.wait(milliseconds: 61_000)
        #expect(note(most + 1) == most + 1)
        #expect(rig.dispatcher.memoryBytes < bytes / 100)
    }

    @Test func `a worker that finds no memory still counts as a sign of life`() {
        rig.host.hasSpareMemory = false
        rig.wait(milliseconds: 61_000)
        #expect(survey.trouble != nil)
        #expect(note(1) == 0)
        #expect(survey.workers.isEmpty && survey.isIncomplete && survey.trouble == nil)
    }

    @Test func `a long name is cut, and a damaged identity is ignored`() {
        note(1, name: String(repeating: "x", count: 4_000))
        let bytes = WorkerIdentity(id: 2, node: NodeID(1), name: "a", address: "b").encoded
        for count in bytes.indices {
            let id = bytes.prefix(count).withUnsafeBytes {
                QueueWorkers.noteRequest(from: $0, &rig.dispatcher, rig.host)
            }
            #expect(id == 0)
        }
        #expect(survey.workers.map(\.identity.name.utf8.count) == [WorkerIdentity.lengthMax])
    }

    @Test func `a job leaves its worker when the lease ends`() {
        let worker = note(1)
        rig.pull(2) { request in
            request.worker = worker
            request.lease = FakeHost.second
        }
        #expect(survey.workers.map(\.jobs) == [[Sequence(1), Sequence(2)]])
        rig.wait(milliseconds: 2_000)
        #expect(survey.workers.map(\.runningCount) == [0] && survey.unassignedCount == 0)
    }

    @Test func `a survey without a list visits many jobs only every ten seconds`() {
        let count = QueueWorkers.fewJobsMax + 1
        for _ in 0..<count { rig.publish("a") }
        let worker = note(1)
        rig.pull(.init(count)) { request in
            request.worker = worker
            request.lease = FakeHost.second
        }
        func runningCounts() -> [Int] {
            QueueWorkers.survey(&rig.dispatcher, rig.host, listsJobs: false).workers
                .map(\.runningCount)
        }
        rig.wait(milliseconds: 2_000)
        #expect(runningCounts() == [count])
        rig.wait(milliseconds: 8_000)
        #expect(runningCounts() == [0])
    }
}
