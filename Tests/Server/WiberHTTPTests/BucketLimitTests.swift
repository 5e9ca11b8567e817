import Testing
import WiberBase
import WiberClient
import WiberOperations

@testable import WiberHTTP

@Suite("The limits from which an edit of a bucket starts")
struct BucketLimitTests {
    @Test func `the confirmed limits replace those of a lagging leader`() {
        var topic = TopicConfiguration(name: "KV_b", replicas: 1)
        topic.retention.maxPerSubject = 5
        var reported = Bucket.Configuration(name: "b")
        reported.maxAge = .seconds(60)
        BucketSettings(limitsOf: topic, .keyValue).apply(to: &reported)
        #expect(reported.history == 5)
        #expect(reported.maxAge == nil)
    }
}
