import WiberBase
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

/// Single-message reads, as the HTTP API makes them.
extension NodeHarness {
    /// The outcome of a query for one message.
    func read(_ query: MessageQuery, at nodeIndex: Int, topic: String = "news") -> AdminOutcome? {
        administer(at: nodeIndex, within: .seconds(15), .readMessage(topic: topic, query))
    }

    /// The message as JSON, or the reason why there is none.
    func message(_ query: MessageQuery, at nodeIndex: Int) -> String {
        switch read(query, at: nodeIndex) {
        case .message(let json): String(decoding: json, as: UTF8.self)
        case .failed(let code, let text): "\(code.rawValue): \(text)"
        case .elsewhere(let host, _): "elsewhere: \(host)"
        case .done, .doneWithWarning, .unconfirmed, .block, nil: "nothing"
        }
    }

    /// The sequence of the matching message; `nil` if there is none.
    func sequence(_ query: MessageQuery, at nodeIndex: Int) -> UInt64? {
        let parts = message(query, at: nodeIndex).split(separator: "{\"sequence\":", maxSplits: 1)
        return parts.first.flatMap { UInt64($0.prefix { $0.isNumber }) }
    }

    /// A message as a node's HISTORY reply formats it.
    func historyMessage(_ sequence: UInt64, at nodeIndex: Int) -> String {
        let reply = ask(node: nodeIndex, "HISTORY news \(sequence) 1").joined()
        return String(reply.drop { $0 != "[" }.dropFirst().dropLast(2))
    }
}
