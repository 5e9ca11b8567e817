import Testing

@testable import WiberGuides

@Suite("The space-time diagram of the guide on clocks")
struct SpaceTimeTests {
    @Test func `a stamp or a send adds one, and a receipt takes the maximum`() throws {
        let points = try ClockStory.load().points
        #expect(points.map(\.t) == points.map(\.t).sorted())
        #expect(points.filter { $0.kind == "stamp" }.map(\.label) == ["A", "B", "C"])
        let sends = points.filter { $0.kind == "send" }
        for line in Dictionary(grouping: points, by: \.node).values {
            for (previous, point) in zip(line, line.dropFirst()) {
                guard point.kind == "receive" else {
                    #expect(point.lamport == previous.lamport + 1)
                    continue
                }
                let send = try #require(sends.last { $0.flight == point.flight })
                #expect(send.to == point.node)
                #expect(point.lamport == max(previous.lamport, send.lamport))
            }
        }
    }

    @Test func `each line ends with the value in the table`() throws {
        let story = try ClockStory.load()
        for step in story.steps.dropFirst() {
            for node in ["n1", "n2", "n3"] {
                let point = story.points.last { $0.node == node && $0.t <= step.t }
                #expect(try point?.lamport == story.row(of: node, at: step.t).lamport)
            }
        }
    }

    @Test(arguments: ["cut", "crash", "power-cut"])
    func `an unreachable node receives nothing`(action: String) throws {
        let sandbox = try GuideSandbox(.clocks, seed: 1)
        _ = try sandbox.perform(Array(#"{"action":"\#(action)","node":"n3"}"#.utf8))
        let reply = try sandbox.perform(Array(#"{"action":"advance","ms":200}"#.utf8))
        let timeline = String(decoding: reply, as: UTF8.self)
        #expect(timeline.contains(#""kind":"receive","node":"n2""#))
        #expect(!timeline.contains(#""kind":"receive","node":"n3""#))
    }
}
