import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

@Suite("The pins of a subject loader")
struct SubjectConsistencyTests {
    /// Returns a leader whose only subject, `t.a`, is in a file and not in memory.
    private static func evicted() -> CachingLeader {
        let leader = CachingLeader()
        leader.publish("t.a")
        leader.commit()
        leader.spill()
        return leader
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `a pin that no load has made is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            let leader = SubjectConsistencyTests.evicted()
            Array("t.a".utf8).withUnsafeBytes { _ = leader.topic.subjects.index?.pin($0) }
            leader.topic.checkSubjects()
        }
        #expect(message(of: result).contains("pins of an idle loader: kept 1, found 0"))
    }

    @Test func `a held subject that has lost its pin is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            let leader = SubjectConsistencyTests.evicted()
            let loader = leader.topic.subjectLoader
            Array("t.a".utf8).withUnsafeBytes {
                _ = loader?.load($0, .newest, for: .ownMessage, in: &leader.topic)
            }
            leader.topic.subjects.index?.unpinAll()
            leader.topic.checkSubjects()
        }
        #expect(message(of: result).contains("a held subject is not pinned"))
    }
}
