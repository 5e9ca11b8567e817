import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Consumer bookkeeping")
struct ConsistencyTests {
    private static func table(keyHash: Int) -> RetryTable {
        var run = ProgressRun(.retrying, first: Sequence(1), end: Sequence(2))
        run.deliveries = 1
        run.keyHash = keyHash
        var table = RetryTable()
        table.insert(WaitingRetry(run))
        return table
    }

    /// Returns a consumer with keys, whose message 1 is in flight.
    private static func keyedRig() -> Rig {
        let rig = Rig()
        rig.create { $0.metadata["wiber.key"] = "subject" }
        rig.publish("a", "a")
        rig.pull(1)
        return rig
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `a wrong count of open messages is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var open = OpenMessages()
            open.insert(OpenMessage(sequence: Sequence(1)))
            open.insert(OpenMessage(sequence: Sequence(2)))
            open.update(at: 1) { $0.stage = .done }
            open.checkConsistency()
        }
        #expect(message(of: result).contains("open messages: kept 2, found 1"))
    }

    @Test func `a wrong count of a key's retries is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var table = ConsistencyTests.table(keyHash: 7)
            table.adopt(ConsistencyTests.table(keyHash: 8).sharedPages)
            table.checkConsistency()
        }
        #expect(message(of: result).contains("retries by key: kept [7: 1], found [8: 1]"))
    }

    @Test func `a message that counts twice for its key is found after a run`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            let rig = ConsistencyTests.keyedRig()
            let key = MessageKey(hash: MessageKey.hash(of: "a".utf8), priority: .normal)
            rig.dispatcher.keys?.scheduler.add(inFlight: Sequence(1), key, now: rig.host.now)
            rig.run()
        }
        #expect(message(of: result).contains("messages in flight: kept 2, found 1"))
    }

    @Test func `a message that is both open and retrying is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var consumer = StoredConsumer(ConsistencyTests.keyedRig().dispatcher.definition)
            consumer.progress.open.insert(OpenMessage(sequence: Sequence(1)))
            consumer.progress.retryTable = ConsistencyTests.table(keyHash: 0)
            var state = ConsumerState()
            state.insert(consumer)
            _ = state.checkConsistency()
        }
        #expect(message(of: result).contains("retrying message 1 is also open"))
    }
}
