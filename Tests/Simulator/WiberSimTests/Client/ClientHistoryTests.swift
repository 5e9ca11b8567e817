import Testing

@testable import WiberSim

@Suite("The history of publishes and replies")
struct ClientHistoryTests {
    private func history(_ texts: String...) -> (ClientHistory, [Publish]) {
        let history = ClientHistory(shortWindow: 3_000_000_000)
        let publishes = texts.map { Publish(topic: "news", text: $0, id: nil) }
        for publish in publishes { history.sent(publish, on: "c1/1") }
        return (history, publishes)
    }

    @Test func `messages that are committed and acknowledged in order are accepted`() {
        let (history, publishes) = history("a", "b")
        #expect(history.committed("news", 1, 10, Array("a".utf8)) == nil)
        #expect(history.stored(publishes[0], at: 1, isDuplicate: false) == nil)
        #expect(history.committed("news", 2, 20, Array("b".utf8)) == nil)
        #expect(history.stored(publishes[1], at: 2, isDuplicate: false) == nil)
    }

    @Test func `a gap, an unpublished message and a duplicate are detected`() {
        let (history, _) = history("a", "b")
        #expect(history.committed("news", 2, 10, Array("a".utf8)) != nil)
        #expect(history.committed("news", 1, 10, Array("x".utf8)) != nil)
        #expect(history.committed("news", 1, 10, Array("a".utf8)) == nil)
        #expect(history.committed("news", 2, 20, Array("a".utf8)) != nil)
    }

    @Test func `reordering within a connection is detected`() {
        let (history, _) = history("a", "b")
        #expect(history.committed("news", 1, 10, Array("b".utf8)) == nil)
        #expect(history.committed("news", 2, 20, Array("a".utf8)) != nil)
    }

    @Test func `an acknowledgement with the wrong sequence is detected`() {
        let (history, publishes) = history("a", "b")
        #expect(history.committed("news", 1, 10, Array("a".utf8)) == nil)
        #expect(history.stored(publishes[1], at: 1, isDuplicate: false) != nil)
        #expect(history.stored(publishes[0], at: 2, isDuplicate: false) != nil)
    }

    @Test func `a message that is both refused and stored is detected in either order`() {
        let (history, publishes) = history("a", "b")
        #expect(history.refused(publishes[0]) == nil)
        #expect(history.committed("news", 1, 10, Array("a".utf8)) != nil)
        #expect(history.committed("news", 1, 10, Array("b".utf8)) == nil)
        #expect(history.refused(publishes[1]) != nil)
    }

    @Test func `a sequence below an earlier acknowledgement is detected`() {
        let (history, publishes) = history("a", "b")
        #expect(history.committed("news", 1, 10, Array("a".utf8)) == nil)
        #expect(history.committed("news", 2, 20, Array("b".utf8)) == nil)
        #expect(history.stored(publishes[1], at: 2, isDuplicate: false) == nil)
        history.sent(publishes[0], on: "c1/1")
        #expect(history.stored(publishes[0], at: 1, isDuplicate: false) != nil)
    }

    @Test func `a history reply is parsed into sequences and payloads`() {
        let line = Array(
            """
            OK {"topic":"t","count":2,"messages":[{"sequence":7,"subject":"t","data":"a"},\
            {"sequence":8,"subject":"t","data":""}]}
            """.utf8
        )
        var found: [String] = []
        HistoryLine.forEachMessage(in: line[...]) { sequence, data in
            found.append("\(sequence)=\(String(decoding: data, as: UTF8.self))")
        }
        #expect(found == ["7=a", "8="])
    }
}
