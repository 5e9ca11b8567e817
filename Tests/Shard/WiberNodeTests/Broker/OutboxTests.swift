import Testing
import WiberBase

@testable import WiberBroker

@Suite("The outbox of a topic")
struct OutboxTests {
    @Test func `the size follows the bodies that are added and removed`() {
        let body = MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
        var outbox = Outbox()
        for count in 1...2 {
            outbox.append(PublishBatch(order: UInt64(count), since: .zero))
            for _ in 0..<count { outbox.updateNewest { $0.append(body) } }
        }
        #expect(outbox.byteCount == 3 * body.encodedLength)
        outbox.removeFirst()
        #expect(outbox.byteCount == 2 * body.encodedLength)
        outbox.removeFirst()
        #expect(outbox.byteCount == 0)
        #expect(outbox.isIdle)
    }

    @Test func `an empty outbox is not idle while a forwarded batch has no reply`() {
        var outbox = Outbox()
        outbox.didForward(byteCount: 10, to: .zero, term: .zero)
        #expect(!outbox.isIdle)
        outbox.didEndForward(byteCount: 10)
        #expect(outbox.isIdle)
        #expect(outbox.forwardedBytes == 0)
    }
}
