import Testing
import WiberBase
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

/// Streams with mirrors and sources.
extension NodeHarness {
    /// A message with all its stored fields.
    struct Kept: Equatable {
        var sequence: UInt64
        var time: Timestamp
        var subject: String
        var headers: String
    }

    /// Creates or updates a stream, and waits for its leader.
    func stream(_ name: String, _ settings: String, verb: String = "CREATE") {
        let response = streams("\(verb).\(name)", #"{"name":"\#(name)",\#(settings)}"#, at: anyNode)
        #expect(
            !response.contains(#""error":{"code":400"#) && response.contains("config"),
            "\(response)"
        )
        #expect(run { leader(name) != nil })
    }

    var anyNode: Int { machines.firstIndex { $0.core != nil } ?? 0 }

    /// The messages that a topic's leader has committed and not deleted.
    func kept(_ topic: String) -> [Kept] {
        guard let node = leader(topic), let core = machines[node].core,
            let slot = core.slotOfName[Array(topic.utf8)]
        else { return [] }
        var found: [Kept] = []
        for chunk in chunks(topic, node) {
            chunk.forEachMessage { message in
                func text(_ bytes: UnsafeRawBufferPointer?) -> String {
                    bytes.map { String(decoding: $0, as: UTF8.self) } ?? ""
                }
                guard !core.groups[slot].topic.isRemoved(message.sequence) else { return true }
                found.append(
                    Kept(
                        sequence: message.sequence.rawValue,
                        time: message.time,
                        subject: text(message.body.subject),
                        headers: text(message.body.headers)
                    )
                )
                return true
            }
        }
        return found
    }

    /// Waits until stream info contains a text.
    func shows(_ stream: String, _ text: String) -> Bool {
        for _ in 0..<200 {
            if streams("INFO.\(stream)", at: anyNode).contains(text) { return true }
            run(for: .milliseconds(100))
        }
        Issue.record("\(streams("INFO.\(stream)", at: anyNode))")
        return false
    }

    /// Waits until a stream has this many messages.
    func reaches(_ stream: String, _ count: Int) -> Bool {
        shows(stream, #""messages":\#(count),"#)
    }

    /// The sequences in the `Nats-Stream-Source` headers of a topic's messages.
    func originSequences(_ topic: String) -> [UInt64] {
        kept(topic).compactMap { message in
            let value = message.headers.split(separator: "Nats-Stream-Source: ").last
            return value?.split(separator: " ").dropFirst().first.flatMap { UInt64($0) }
        }
    }
}
