import HTTPTypes
import Hummingbird
import WiberBase
import WiberManagementAPI
import WiberShardContext

extension AdminOutcome {
    /// Returns the document of a command that has succeeded.
    @discardableResult
    func reply() throws(APIFailure) -> [UInt8] {
        switch self {
        case .done, .doneWithWarning: return Done().json
        case .message(let json): return json
        case .failed(let code, let text): throw APIFailure(code, text)
        case .unconfirmed(let nodes):
            throw APIFailure(
                .unknown,
                "The change is stored, but these nodes have not confirmed it:"
                    + " \(nodes.joined(separator: ", ")). Check `wiber cluster status`."
            )
        case .block: throw APIFailure(.badReply, "Internal error: unexpected backup block.")
        case .elsewhere(let host, let port):
            throw APIFailure(
                .notHere,
                "This node has no replica of the topic. Send the request to \(host):\(port)."
            )
        }
    }

    /// Returns the response to a command that has succeeded.
    func response() throws(APIFailure) -> Response { .json(try reply()) }
}
