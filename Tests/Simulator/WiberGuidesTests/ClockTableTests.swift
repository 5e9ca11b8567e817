import Testing

@Suite("The table of the guide on clocks")
struct ClockTableTests {
    let story: ClockStory

    init() throws { story = try .load() }

    @Test func `a heartbeat raises the receiver's clocks when it arrives`() throws {
        let heartbeats = story.messages.filter { $0.kind == "heartbeat" && $0.arrives < story.end }
        #expect(!heartbeats.isEmpty)
        let missed = try heartbeats.count { heartbeat in
            let sender = try story.row(of: heartbeat.from, at: heartbeat.t)
            let receiver = try story.row(of: heartbeat.to, at: heartbeat.arrives + 0.01)
            return receiver.hlc < sender.hlc - 0.05
        }
        #expect(missed == 0)
    }

    @Test func `a stamp moves the hybrid clock up to cluster time`() throws {
        for step in story.steps where step.kind == "stamped" {
            let row = try story.row(of: step.node, at: step.t)
            #expect(row.hlc > step.t + row.clusterError - 0.05)
        }
    }

    @Test func `no hybrid clock and no Lamport clock goes back`() {
        for rows in Dictionary(grouping: story.clocks, by: \.node).values {
            #expect(rows.map(\.hlc) == rows.map(\.hlc).sorted())
            #expect(rows.map(\.lamport) == rows.map(\.lamport).sorted())
        }
    }
}
