import Testing

@Suite("The captions of the guide on clocks")
struct ClockCaptionTests {
    let story: ClockStory

    init() throws { story = try .load() }

    @Test func `the step in which cluster time goes back says so`() throws {
        let step = story.step(7)
        let earlier = story.step(6).t
        let before = try earlier + story.row(of: step.node, at: earlier).clusterError
        let after = try step.t + story.row(of: step.node, at: step.t).clusterError
        let loss = Int(before) - Int(after)
        #expect(loss > 0)
        #expect(try #require(step.caption).contains("\(loss) ms less than in the previous step"))
        #expect(try !#require(step.rule?["why"]).contains("never jumps"))
    }

    @Test func `the lag of the hybrid clock after a receipt is explained`() throws {
        let receipt = story.step(4)
        let row = try story.row(of: receipt.node, at: receipt.t)
        let lag = Int(receipt.t + row.clusterError) - Int(row.hlc)
        let gap = lag < 0 ? "\(-lag) ms ahead" : "\(lag) ms behind"
        #expect(try #require(story.step(5).caption).contains(gap))
    }

    @Test func `each cluster time is as close to the middle clock as the caption says`() throws {
        let step = story.step(2)
        let errors = try ["n1", "n2", "n3"].map { try story.row(of: $0, at: step.t).clusterError }
        let bound = try #require(errors.map(\.magnitude).max()).rounded(.up)
        #expect(try #require(step.caption).contains("within \(Int(bound)) ms"))
    }

    @Test func `the receipt is compared with the textbook's rule`() throws {
        let step = story.step(4)
        let counter = try story.row(of: step.node, at: step.t).lamport
        let caption = try #require(step.caption)
        #expect(caption.contains("to \(counter). The textbook rule would give \(counter + 1)"))
    }
}
