import WiberBase
import WiberNode
import WiberPeerProtocol
import WiberRaft
import WiberReplica

/// A frame between two nodes, as the viewer draws it.
///
/// Frames of other Raft groups than the guide's topic are left out.
struct GuideTraffic {
    let kind: String
    let label: String?
    /// The event for sending this frame, if any.
    ///
    /// Its text follows the sender's name.
    let event: (kind: GuideEvent.Kind, text: String)?
    private(set) var term: UInt64 = 0

    private init(_ kind: String, _ label: String?, _ event: (GuideEvent.Kind, String)? = nil) {
        self.kind = kind
        self.label = label
        self.event = event
    }

    /// Decodes the frames that a node has written to the node named `peer`.
    static func decode(_ bytes: [UInt8], group: GroupID, to peer: String) -> [GuideTraffic] {
        var reader = FrameReader()
        var frames: [Frame] = []
        _ = bytes.withUnsafeBytes { reader.read($0, into: &frames) }
        return frames.compactMap { describe($0, group, peer) }
    }

    private static func describe(_ frame: Frame, _ group: GroupID, _ peer: String) -> Self? {
        if case .heartbeat = frame { return Self("heartbeat", nil) }
        if case .raft(group, let body) = frame,
            let message = RaftFrame.message(in: body, group: group)
        {
            var traffic = describe(message, peer)
            traffic?.term = message.term.rawValue
            return traffic
        }
        if case .forwardPublish = frame {
            return Self("client", "forward", (.forwarded, "forwards the publish to \(peer)"))
        }
        if case .forwardReply(let reply) = frame {
            return reply.status == .stored ? Self("yes", "stored") : Self("no", "failed")
        }
        if case .installSnapshot(let snapshot) = frame, snapshot.group == group {
            return Self("append", "snapshot", (.snapshot, "sends a snapshot to \(peer)"))
        }
        if case .repairRequest(let request) = frame, request.group == group {
            return Self("vote", "copy?")
        }
        if case .lostEntriesRequest(let request) = frame, request.group == group {
            return Self("vote", "copy?")
        }
        if case .repairReply(let reply) = frame, reply.group == group {
            guard !reply.chunks.isEmpty else { return Self("no", "no copy") }
            return Self("append", "copy", (.repairSent, "sends an intact copy to \(peer)"))
        }
        return nil
    }

    private static func describe(_ message: RaftMessage, _ peer: String) -> Self? {
        switch message {
        case .voteRequest(let request):
            return Self("vote", request.isPreVote ? "pre-vote?" : "vote?")
        case .voteResponse(let response):
            guard response.isGranted else {
                return Self("no", "no", (.voteRefused, "refuses to vote for \(peer)"))
            }
            return response.isPreVote
                ? Self("yes", "yes", (.preVoteGranted, "would vote for \(peer)"))
                : Self("yes", "vote", (.voteGranted, "votes for \(peer) in term \(response.term)"))
        case .append(let request):
            let first = request.previous.index.rawValue + 1
            guard !request.entries.isEmpty else {
                return Self("commit", request.isProbe ? "match?" : "commit \(request.commit)")
            }
            let last = first + UInt64(request.entries.count) - 1
            return Self("append", first == last ? "entry \(first)" : "entries \(first)–\(last)")
        case .appendResponse(let response):
            guard response.isRejected else { return Self("yes", "have \(response.match)") }
            return Self("no", "mismatch", (.mismatch, "tells \(peer) that their logs differ"))
        case .timeoutNow:
            return Self("vote", "take over", (.transferred, "asks \(peer) to take over"))
        case .stepDown: return Self("commit", "resigned")
        case .confirm, .confirmed: return nil
        }
    }
}
