import WiberAdminClient
package import WiberBase
package import WiberClient
import WiberJSON
package import WiberShardContext

/// Reads a stream of any JetStream server without changing it (decision 66).
///
/// It sends only `STREAM.INFO` and `STREAM.MSG.GET`, which the stream's leader answers.
package struct RemoteStream: Sendable {
    /// The state of the stream at one moment.
    package struct State: Sendable {
        package let created: Timestamp
        package let messages: UInt64
        package let bytes: UInt64
        /// The sequence of the oldest message, or ``end`` if there is none.
        package let first: UInt64
        /// The sequence of the next message.
        package let end: UInt64
        let lastTime: Timestamp

        /// The number of subjects with messages; 0 if it is unknown.
        let subjects: UInt64
        let leader: String?
    }

    /// All messages from a sequence on and before ``end``, in order.
    package struct Batch: Sendable {
        package var messages: [RemoteMessage] = []
        package var end: UInt64
    }

    private static let windowMax = 256
    private static let roundsMax = 8

    /// The most surveys in one read, each of which takes one round if there are no gaps.
    private static let surveysMax = 16
    /// The size of the messages that one round should return, and after which a batch ends.
    private static let batchBytes = 1 << 20

    private static let patiences = 2...32

    private let name: String
    let channel: any StreamChannel
    /// The pattern of the subjects to read.
    var filter: ByteString = ">"

    /// Creates a reader of all subjects.
    package init(_ name: String, on jetStream: JetStream) {
        self.init(name, on: ClientChannel(stream: name, jetStream: jetStream))
    }

    init(_ name: String, on channel: any StreamChannel) {
        self.name = name
        self.channel = channel
    }

    /// Returns the state that the stream's leader reports.
    package func state() async throws -> State {
        let endpoint = "STREAM.INFO.\(name)"
        let response = try await channel.request("STREAM.INFO", [], patience: nil)
        guard let info = EncodedObject(response), let state = info.object("state"),
            let created = info.text("created").flatMap(Timestamp.init(clampingRFC3339:)),
            let last = state.number("last_seq"), last < RemoteMessage.numberMax
        else { throw WiberError(response: response, to: endpoint) }
        let leader = info.object("cluster").map { $0.text("leader") ?? "" }
        guard leader != "" else { throw WiberError(.unavailable, "Stream \(name) has no leader.") }
        let messages = state.number("messages") ?? 0
        return State(
            created: max(created, Timestamp(1)),
            messages: messages,
            bytes: state.number("bytes") ?? 0,
            first: messages == 0 ? last + 1 : min(max(1, state.number("first_seq") ?? 1), last + 1),
            end: last + 1,
            lastTime: state.text("last_ts").flatMap(Timestamp.init(clampingRFC3339:)) ?? .zero,
            subjects: state.number("num_subjects") ?? 0,
            leader: leader
        )
    }

    /// Returns the first message from a sequence on, if there is one.
    package func message(from start: UInt64, patience: Int = 8) async throws -> RemoteMessage? {
        let response = try await channel.request(
            "STREAM.MSG.GET",
            query(from: start),
            patience: patience
        )
        let message = try RemoteMessage(response: response)
        guard message?.sequence ?? start >= start else {
            throw WiberError(.protocolViolation, "The server returned an earlier message.")
        }
        return message
    }

    /// Returns the next messages of those that existed in `state`, and adjusts the pace.
    ///
    /// - Precondition: `start` is before the end of `state`.
    package func read(
        from start: UInt64,
        in state: State,
        pace: inout RemoteRead.Pace
    ) async throws -> Batch {
        do {
            var batch = Batch(end: state.end)
            if let first = try await message(from: start, patience: pace.patience),
                first.sequence < state.end
            {
                batch = Batch(messages: [first], end: first.sequence + 1)
                var (last, bytes) = (first, first.size)
                for _ in 0..<Self.surveysMax where batch.end < state.end && bytes < Self.batchBytes
                {
                    let (more, isComplete) = try await read(
                        after: last,
                        before: state.end,
                        pace: &pace
                    )
                    batch.messages += more.messages
                    batch.end = max(batch.end, more.end)
                    bytes = more.messages.reduce(bytes) { $0 + $1.size }
                    pace.stride = max(1, (batch.end - start) / UInt64(batch.messages.count))
                    guard isComplete, let newest = more.messages.last else { break }
                    last = newest
                }
            }
            try await confirm(state)
            pace.patience = max(pace.patience - 1, Self.patiences.lowerBound)
            return batch
        } catch {
            pace.window = max(1, pace.window / 4)
            if (error as? WiberError)?.code == .timeout {
                pace.patience = min(2 * pace.patience, Self.patiences.upperBound)
            }
            throw error
        }
    }

    /// Returns the sequence of the first message at or after a time, or the end of `state`.
    ///
    /// This is a binary search, because nats-server 2.10 cannot get a message by time.
    func firstSequence(since time: Timestamp, in state: State) async throws -> UInt64 {
        var (low, high, found) = (state.first, state.end, state.end)
        while low < high {
            let middle = low + (high - low) / 2
            let next = try await message(from: middle)
            if let next, next.time < time {
                low = next.sequence + 1
            } else {
                (high, found) = (middle, min(found, next?.sequence ?? found))
            }
        }
        try await confirm(state)
        return found
    }

    /// Checks that the stream and its leader are still those of `state`.
    ///
    /// A nats-server that is stopping answers that a message does not exist.
    private func confirm(_ state: State) async throws {
        let later = try await self.state()
        guard later.created == state.created, later.leader == state.leader, later.end >= state.end
        else { throw WiberError(.unavailable, "Stream \(name) or its leader has changed.") }
    }

    /// Surveys a range after a message, and returns whether the batch covers all of that range.
    private func read(
        after first: RemoteMessage,
        before end: UInt64,
        pace: inout RemoteRead.Pace
    ) async throws -> (Batch, isComplete: Bool) {
        let start = first.sequence + 1
        let window = max(1, min(pace.window, Self.batchBytes / first.size))
        let span = min(pace.stride, (end - start) / UInt64(window) + 1) * UInt64(window)
        var survey = SequenceSurvey(start..<min(start + span, end))

        var (found, bytes, isIntact) = ([first], first.size, true)
        for _ in 0..<Self.roundsMax where bytes < Self.batchBytes && isIntact {
            let lanes = survey.lanes(window)
            guard !lanes.isEmpty else { break }
            var isAtEnd = false
            isIntact = try await channel.request(
                "STREAM.MSG.GET",
                each: lanes.map { query(from: $0.lowerBound) },
                patience: pace.patience
            ) { index, response in
                guard bytes < 4 * Self.batchBytes else { return false }
                // The next read starts at a lane that has failed or is empty, and finds out why.
                guard let message = try? RemoteMessage(response: response) else {
                    isAtEnd = true
                    return true
                }
                if survey.record(message.sequence, firstIn: lanes[index]) {
                    found.append(message)
                    bytes += message.size
                }
                return true
            }
            if isAtEnd { break }
        }
        let fitting = min(Self.batchBytes / (bytes / found.count), 2 * window, Self.windowMax)
        pace.window = max(1, isIntact ? fitting : window / 4)
        let known = found.dropFirst().filter { $0.sequence < survey.knownEnd }
        let messages = known.sorted { $0.sequence < $1.sequence }
        return (Batch(messages: messages, end: survey.knownEnd), survey.lanes(1).isEmpty)
    }

    private func query(from start: UInt64) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("seq", start)
            json.field("next_by_subj", filter)
        }
        return json.bytes
    }
}
