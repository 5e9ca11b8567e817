import Testing
import WiberMQTT

@testable import WiberMQTTService

@Suite("MQTT: the stored record of a session")
struct SessionRecordTests {
    /// A tenant can write a record itself, by restoring a snapshot.
    @Test(arguments: [(8_192, 8, true), (8_193, 8, false), (1_000, 3_000, false)])
    func `a record is read only within the limits`(count: Int, length: Int, isRead: Bool) throws {
        var record = SessionRecord()
        record.expiry = 60
        for number in 0..<count {
            let text = Array((String(repeating: "a", count: length) + "\(number)").utf8)
            record.subscriptions[text] = Subscription(
                SubscriptionRequest(filter: text),
                try TopicFilter(text)
            )
        }
        #expect(
            SessionRecord.decode(record.encode())?.subscriptions.count == (isRead ? count : nil)
        )
    }
}
