import WiberBase
import WiberPeerProtocol
import WiberShardContext
import WiberSubject

/// Answers the requests of a mirror or a source, as the leader of a local origin would.
extension RemoteStream {
    /// Fills in the answer to a read; its pace changes even if the read fails.
    func answer(_ read: RemoteRead, in state: State, into answer: inout RemoteReply) async throws {
        let request = read.request
        guard state.created == read.created else {
            answer.change = .created(state.created)
            return
        }
        let (stream, start) = (filtered(by: request.filters, in: state), request.from.rawValue)
        guard start > 0 else {
            answer.reply.next = Sequence(try await stream.firstSequence(for: request, in: state))
            return
        }
        answer.reply.next = request.from
        if try await stream.isRewound(read, state) {
            answer.change = .rewound
        } else if start < state.end {
            let batch = try await stream.read(from: start, in: state, pace: &answer.pace)
            Self.add(batch, for: request, to: &answer.reply)
            answer.reply.remaining = min(state.end - batch.end, max(1, state.messages))
        } else if start > state.end, read.lastTime > .zero {
            answer.reply.problem = .behind
        }
    }

    /// Lets the server apply a single filter, unless Wiber would scan many subjects for a wildcard.
    private func filtered(by filters: [ByteString], in state: State) -> RemoteStream {
        let mayScan = !channel.mayBeWiber || (1...1_000).contains(state.subjects)
        guard filters.count == 1, mayScan || !filters[0].utf8.contains(where: "*>".utf8.contains)
        else { return self }
        var stream = self
        stream.filter = filters[0]
        return stream
    }

    /// Finds a start by time, and steps over the first messages that the copy would skip.
    ///
    /// A mirror compares the result with its own end, which includes the gaps of its filters.
    private func firstSequence(for request: OriginRequest, in state: State) async throws -> UInt64 {
        var start = try await firstSequence(since: request.since, in: state)
        var pace = RemoteRead.Pace()
        for _ in 0..<8 where start < state.end {
            let batch = try await read(from: start, in: state, pace: &pace)
            if let first = batch.messages.first(where: request.wants) { return first.sequence }
            start = batch.end
        }
        return start
    }

    /// Whether a message before the requested ones is newer than all that were read before.
    ///
    /// A memory stream keeps its time of creation when it loses its messages.
    private func isRewound(_ read: RemoteRead, _ state: State) async throws -> Bool {
        let start = read.request.from.rawValue
        guard read.lastTime > .zero, start > 1, state.messages > 0, state.lastTime > read.lastTime
        else { return false }
        guard state.end >= start else { return true }
        guard state.first < start, state.end > start || filter == ">" else { return false }
        guard let last = try await message(from: start - 1, patience: 2 * read.pace.patience)
        else { return false }
        return last.sequence < start && last.time > read.lastTime && read.request.wants(last)
    }

    private static func add(_ batch: Batch, for request: OriginRequest, to reply: inout OriginReply)
    {
        for message in batch.messages {
            reply.lastTime = max(reply.lastTime, message.time)
            if request.wants(message) { message.withStoredForm { reply.append($0) } }
        }
        reply.next = Sequence(batch.end)
    }
}

extension OriginRequest {
    fileprivate func wants(_ message: RemoteMessage) -> Bool {
        message.time >= since && filters.contains { Subject.overlaps($0.utf8, message.subject) }
    }
}
