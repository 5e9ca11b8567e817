import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// Passes the reads of remote streams to the host, a few at a time for each remote (decision 66).
///
/// The limit bounds the host's memory. A remote that does not answer delays only its own copies.
final class RemoteClient {
    private let shard: ShardContext

    private static let runningMax = 8

    /// The copiers that wait for a reply, by the ID of their request.
    private var copiers: [UInt64: Copier] = [:]
    /// The reads that have not started, by the account and the name of their remote.
    private var waiting: [TopicName: [RemoteRead]] = [:]
    /// The remote of each read that the host performs, even if it was cancelled.
    private var running: [UInt64: TopicName] = [:]
    private var runningCounts: [TopicName: Int] = [:]
    private var readCount: UInt64 = 0
    private var failureCount: UInt64 = 0

    init(_ shard: ShardContext) { self.shard = shard }

    /// Starts a read, or queues it; the copier gets one reply unless it cancels the request.
    func send(_ read: RemoteRead, for copier: Copier) {
        copiers[read.request.request] = copier
        let remote = TopicName(copier.origin.remote, in: copier.owner)
        waiting[remote, default: []].append(read)
        startNext(at: remote)
    }

    func cancel(_ request: UInt64) {
        guard !copiers.isEmpty, let copier = copiers.removeValue(forKey: request) else { return }
        let remote = TopicName(copier.origin.remote, in: copier.owner)
        waiting[remote]?.removeAll { $0.request.request == request }
        startNext(at: remote)
    }

    func receive(_ answer: RemoteReply) {
        guard let remote = running.removeValue(forKey: answer.reply.request) else { return }
        runningCounts[remote, default: 1] -= 1
        if runningCounts[remote] == 0 { runningCounts[remote] = nil }
        readCount += 1
        if answer.reply.problem != nil { failureCount += 1 }
        startNext(at: remote)
        copiers.removeValue(forKey: answer.reply.request)?.receive(answer)
    }

    private func startNext(at remote: TopicName) {
        if waiting[remote]?.isEmpty == false,
            runningCounts[remote, default: 0] < Self.runningMax,
            let read = waiting[remote]?.removeFirst()
        {
            running[read.request.request] = remote
            runningCounts[remote, default: 0] += 1
            shard.emit(.readRemote(read))
        }
        if waiting[remote]?.isEmpty == true { waiting[remote] = nil }
    }

    var metrics: [Metric] {
        [
            .counter("wiber_remote_reads_total", "Reads of streams in other clusters.", readCount),
            .counter(
                "wiber_remote_read_failures_total",
                "Reads of streams in other clusters that have failed.",
                failureCount
            ),
        ]
    }
}
