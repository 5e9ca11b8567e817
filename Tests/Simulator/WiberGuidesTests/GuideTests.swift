import Testing

@testable import WiberGuides

@Suite("Interactive guides")
struct GuideTests {
    /// A script checks each caption against the picture at its step, and throws if they disagree.
    @Test(arguments: Guide.allCases, [1, 101] as [UInt64])
    func `every caption of a story is true of its picture`(guide: Guide, seed: UInt64) throws {
        let events = try GuideScript.tell(guide, from: seed).timeline.events
        let steps = events.filter { $0.caption != nil }
        #expect(steps.count == Self.stepCounts[guide])
        #expect(steps.first?.time == events.first?.time)
        guard !guide.shows(.committed) else { return }
        let rulesOfRaft = GuideRule.all.filter(\.kind.isStepOfRaft).map(\.rule.name)
        for step in steps {
            #expect(!rulesOfRaft.contains(try #require(step.rule ?? .of(step.kind)).name))
        }
    }

    static let stepCounts: [Guide: Int] = [
        .election: 14, .replication: 9, .storage: 10, .topics: 8, .consumers: 15, .failures: 9,
        .clocks: 9, .eventTime: 7,
    ]

    @Test func `a caption that disagrees with its picture stops the story`() throws {
        let script = GuideScript(run: try GuideSimulation(.replication, seed: 1))
        let began = try script.opening().event
        #expect(throws: GuideError.self) {
            try script.say(at: began, "Two leaders", "") { $0.nodes(.leader).count == 2 }
        }
    }

    @Test func `a story is the same in every run`() throws {
        #expect(try GuideScript.json(of: .storage) == GuideScript.json(of: .storage))
    }

    @Test func `every kind of event has one rule`() {
        #expect(GuideRule.all.map(\.kind) == GuideEvent.Kind.allCases)
    }

    @Test func `a longer window restores more of the order`() throws {
        let events = try GuideScript.tell(.eventTime).timeline.events
        func labels(_ kind: GuideEvent.Kind, window: UInt64) -> String {
            events.filter { $0.kind == kind && $0.window == window }.flatMap(\.labels).joined()
        }
        #expect(labels(.late, window: 1) == "BDF")
        #expect(labels(.late, window: GuideSubscriber.scriptWindow) == "D")
        #expect(labels(.released, window: 1_000) == "ABCDEFG")
    }

    // MARK: Sandboxes

    private func perform(_ command: String, in sandbox: GuideSandbox) throws -> String {
        String(decoding: try sandbox.perform(Array(command.utf8)), as: UTF8.self)
    }

    @Test func `a sandbox stores a message after each node has crashed in turn`() throws {
        let sandbox = try GuideSandbox(.replication, seed: 7)
        var timeline = ""
        for node in ["n1", "n2", "n3"] {
            for action in ["crash", "restart"] {
                _ = try perform(#"{"action":"\#(action)","node":"\#(node)"}"#, in: sandbox)
                timeline += try perform(#"{"action":"advance","ms":1000}"#, in: sandbox)
            }
        }
        #expect(timeline.contains(#""kind":"elected""#))
        _ = try perform(#"{"action":"publish","node":"n1"}"#, in: sandbox)
        let end = try perform(#"{"action":"advance","ms":1000}"#, in: sandbox)
        #expect(end.contains("The client gets OK 1 for A"))
    }

    @Test(arguments: [
        "", "[]", #"{"action":"explode"}"#, #"{"action":"crash","node":"n9"}"#,
        #"{"action":"advance","ms":-1}"#, #"{"action":"advance","ms":1000000}"#,
        #"{"action":"publish","node":"n1","id":"a\r\nQUIT"}"#,
        #"{"action":"skew","node":"n1","ms":9223372036854775807}"#,
        #"{"action":"cut","node":"n1","peer":"n1"}"#, #"{"action":"corrupt","node":"n1"}"#,
    ])
    func `a sandbox refuses an invalid command`(command: String) throws {
        let sandbox = try GuideSandbox(.storage, seed: 1)
        #expect(throws: GuideError.self) { try perform(command, in: sandbox) }
    }

    @Test func `a terminated message becomes a dead letter and frees its key`() throws {
        let sandbox = try GuideSandbox(.consumers, seed: 5)
        let advance = #"{"action":"advance","ms":500}"#
        _ = try perform(#"{"action":"crash","worker":"w2"}"#, in: sandbox)
        _ = try perform(advance, in: sandbox)
        for _ in 0..<2 { _ = try perform(#"{"action":"publish","key":"ann"}"#, in: sandbox) }
        let start = try perform(advance, in: sandbox)
        #expect(start.contains("w1 receives A") && start.contains("B waits for its key"))
        _ = try perform(#"{"action":"terminate","worker":"w1"}"#, in: sandbox)
        let end = try perform(advance, in: sandbox)
        #expect(end.contains(#""reason":"terminated""#) && end.contains("w1 receives B"))
    }

    @Test func `the sandbox for consumers refuses invalid commands`() throws {
        let sandbox = try GuideSandbox(.consumers, seed: 1)
        for command in [
            #"{"action":"publish"}"#, #"{"action":"publish","key":"a 0\r\nUNSUB"}"#,
            #"{"action":"publish","key":"a","ms":-1}"#, #"{"action":"ack","worker":"w1"}"#,
            #"{"action":"crash","worker":"w3"}"#, #"{"action":"skew","worker":"w1"}"#,
        ] {
            #expect(throws: GuideError.self) { try perform(command, in: sandbox) }
        }
    }
}
