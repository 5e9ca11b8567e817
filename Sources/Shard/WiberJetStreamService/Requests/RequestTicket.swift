import WiberBase
import WiberJetStream

/// A request from its start to its end, which only the ``Requester`` changes.
package final class RequestTicket {
    enum Phase {
        /// The request waits for a place in its lane.
        case queued
        case sent
        case ended
    }

    /// The presumed leader, and the latest term that this node knows.
    struct Leader: Equatable {
        let node: NodeID
        let term: Term?
    }

    let lane: RequestLane
    var request: NodeRequest
    var phase: Phase = .queued
    /// The caller's closures, until the request ends.
    var caller: (send: Requester.Sender, complete: Requester.Completion)?
    /// The number in the reply subject.
    var token: UInt64 = 0
    /// The topic to which the request is bound, so that it cannot reach a new one of the same name.
    var slot: GroupSlot?
    /// The position among the requests that follow the topic's leader, while it is one of them.
    var position: Int?
    /// The leader that has the newest copy; `nil` while that waits on this node for an election.
    var leader: Leader?
    var deadline: Instant = .distantFuture
    var repeatAt: Instant = .distantFuture
    var timer: UInt64?
    /// The temporary failure that is the outcome if no other reply comes.
    var refusal: JetStreamReply?
    /// Whether a reply may be that to a second copy, so that the first may have had the effect.
    package internal(set) var mayBeRepeated: Bool = false

    package var hasEnded: Bool { phase == .ended }

    init(_ request: NodeRequest, in lane: RequestLane) {
        self.request = request
        self.lane = lane
    }
}
