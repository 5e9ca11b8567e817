import Testing
import WiberBase
import WiberShardContext

/// Requests to the stream endpoints of the JetStream API.
extension NodeHarness {
    /// A settled cluster with the stream `S`, which captures `s.>` and has these further settings.
    static func stream(nodes: Int = 1, replicas: Int = 1, _ settings: String = "") -> NodeHarness {
        let harness = NodeHarness(nodes: nodes)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let more = #""num_replicas":\#(replicas)\#(settings.isEmpty ? "" : ",")\#(settings)"#
        #expect(harness.configure("CREATE", more).contains(#""did_create":true"#))
        #expect(harness.run { harness.isSettled("S") })
        return harness
    }

    /// Sends a request to a subject below `$JS.API.STREAM.`, and returns the response.
    func streams(_ subject: String, _ payload: String = "", at nodeIndex: Int = 0) -> String {
        let command = AdminCommand.jetStream(
            subject: "STREAM." + subject,
            payload: Array(payload.utf8)
        )
        let outcome = administer(at: nodeIndex, command)
        guard case .message(let json) = outcome else { return "\(String(describing: outcome))" }
        return String(decoding: json, as: UTF8.self)
    }

    /// Creates or updates the stream `S`.
    func configure(_ verb: String, _ settings: String, at nodeIndex: Int = 0) -> String {
        streams("\(verb).S", #"{"name":"S","subjects":["s.>"],\#(settings)}"#, at: nodeIndex)
    }

    /// Stores a message on `s.<letter>` for each letter.
    func store(letters: String) {
        let replies = connect(to: 0)
        ask(replies, letters.map { "PUB s.\($0) x" })
        #expect(answers(replies).allSatisfy { Reply($0).sequence != nil })
    }
}

extension String {
    /// The first number in a JSON text that has this field name.
    func number(of field: String) -> UInt64? {
        firstRange(of: "\"\(field)\":").flatMap {
            UInt64(self[$0.upperBound...].prefix(while: \.isNumber))
        }
    }
}
