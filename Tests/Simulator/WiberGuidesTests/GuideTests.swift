import Testing

@testable import WiberGuides

@Suite("Interactive guides")
struct GuideTests {
    /// The kinds of the events that each story has a caption for.
    static let captions: [Guide: [GuideEvent.Kind]] = [
        .election: [
            .began, .powerCut, .preVote, .candidate, .voteGranted, .elected, .followed, .preVote,
            .followed,
        ],
        .replication: [
            .began, .appended, .replicated, .committed, .acknowledged, .acknowledged, .synced,
            .replicated, .committed,
        ],
        .storage: [
            .began, .appended, .synced, .acknowledged, .replicated, .powerCut, .committed,
            .corrupted, .damageFound, .repaired,
        ],
        .topics: [
            .began, .acknowledged, .forwarded, .unknown, .duplicate, .duplicate, .acknowledged,
            .expired,
        ],
        .failures: [
            .began, .cut, .synced, .elected, .lostMajority, .acknowledged, .truncated,
            .acknowledged, .synced,
        ],
        .clocks: [
            .began, .measured, .stamped, .replicated, .acknowledged, .skewed, .committed, .outlier,
            .acknowledged,
        ],
        .eventTime: [.began, .held, .released, .held, .released, .late, .released],
    ]

    @Test(arguments: Guide.allCases, [GuideScript.defaultSeed, 2, 3, 4])
    func `a story reaches every caption`(guide: Guide, seed: UInt64) throws {
        let events = try GuideScript.tell(guide, seed: seed).timeline.events
        let found = events.filter { $0.caption != nil }.map(\.kind.rawValue)
        // Events on different nodes may come in either order.
        #expect(found.sorted() == Self.captions[guide]?.map(\.rawValue).sorted())
    }

    @Test func `a story is the same in every run`() throws {
        #expect(try GuideScript.json(of: .storage) == GuideScript.json(of: .storage))
    }

    @Test func `every kind of event has one rule`() {
        #expect(GuideRule.all.map(\.kind) == GuideEvent.Kind.allCases)
    }

    @Test func `all logs are identical at the end of the story about failures`() throws {
        let run = try GuideScript.tell(.failures, seed: GuideScript.defaultSeed)
        for node in run.nodes {
            #expect(node.log.flatMap(\.messages).map(\.label) == ["A", "B", "C", "D"])
        }
    }

    @Test func `timestamps and Lamport values rise although the leader's clock jumps`() throws {
        let run = try GuideScript.tell(.clocks, seed: GuideScript.defaultSeed)
        let messages = run.nodes[try #require(run.leader)].log.flatMap(\.messages)
        #expect(messages.map(\.label) == ["A", "B", "C"])
        for (earlier, later) in zip(messages, messages.dropFirst()) {
            #expect(earlier.time < later.time && earlier.lamport < later.lamport)
        }
    }

    @Test func `a longer window restores more of the order`() throws {
        let events = try GuideScript.tell(.eventTime, seed: GuideScript.defaultSeed).timeline.events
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
}
