import WiberAdminClient
import WiberBase
import WiberClient
import WiberJetStream
import WiberRemote
import WiberTerminal

/// Compares a mirror with its origin, and deletes the messages that the origin no longer has.
///
/// The origin may be in use meanwhile, because a deleted message never returns.
struct StreamComparison {
    private let plan: StreamPlan
    private let origin: RemoteStream
    private let copy: RemoteStream
    private let topic: Topic

    private static let deletionsAtOnce = 32
    /// The time by which the clusters may differ in expiring a message, in nanoseconds.
    private static let expiryMargin: UInt64 = 5_000_000_000

    /// The number of messages that are the same on both sides.
    private(set) var verified: UInt64 = 0
    /// The number of messages that were deleted from the mirror.
    private(set) var removed: UInt64 = 0
    /// The number of messages whose timestamp was raised above that of the message before.
    private(set) var retimed: UInt64 = 0
    /// The CRC-32C of the subjects, headers and payloads of the verified messages.
    ///
    /// It is `nil` if only the counts were compared.
    private(set) var checksum: UInt32?
    private var surplus: [UInt64] = []

    init(_ plan: StreamPlan, origin: JetStream, target: JetStream) throws {
        self.plan = plan
        self.origin = RemoteStream(plan.name, on: origin)
        copy = RemoteStream(plan.name, on: target)
        topic = try target.topic(plan.name)
    }

    /// Runs the comparison; with `trustsCounts`, equal counts save reading the messages.
    mutating func run(trustsCounts: Bool) async throws {
        var copied = try await StreamCursor.retrying(copy.state)
        let original = try await StreamCursor.retrying(origin.state)
        guard copied.end <= original.end else {
            throw mismatch("exists only in the copy", copied.end - 1)
        }
        if copied.first < original.first, copied.messages > 0 {
            removed = try await topic.purge(before: min(original.first, copied.end))
            copied = try await StreamCursor.retrying(copy.state)
        }
        if trustsCounts, (copied.first, copied.end) == (original.first, original.end),
            copied.messages == original.messages
        {
            verified = copied.messages
            return
        }
        try await compare(
            StreamCursor(origin, original, end: copied.end),
            StreamCursor(copy, copied, end: copied.end),
            count: copied.messages
        )
        try await deleteSurplus()
    }

    private mutating func compare(
        _ originals: consuming StreamCursor,
        _ copies: consuming StreamCursor,
        count: UInt64
    ) async throws {
        var bar = ProgressBar(what: "messages of \(plan.name) compared", goal: Int(clamping: count))
        defer { bar.finish() }
        var (original, copied) = (try await originals.next(), try await copies.next())
        var previous: RemoteMessage?
        checksum = 0
        while original != nil || copied != nil {
            if let original, original.sequence < copied?.sequence ?? .max {
                try await checkIsGone(original)
            } else if let current = copied {
                let isShared = current.sequence == original?.sequence
                if let original, isShared {
                    try verify(current, against: original, after: previous)
                } else {
                    surplus.append(current.sequence)
                    if surplus.count >= Self.deletionsAtOnce { try await deleteSurplus() }
                }
                (previous, copied) = (current, try await copies.next())
                bar.show(Int(clamping: verified))
                guard isShared else { continue }
            }
            original = try await originals.next()
        }
    }

    private mutating func verify(
        _ copied: RemoteMessage,
        against original: RemoteMessage,
        after previous: RemoteMessage?
    ) throws {
        let parts = [original.subject, original.headers, original.payload]
        // A consumer adds headers for the ID and the event time of the text protocol.
        let added = ["NATS/1.0", "Nats-Msg-Id: ", "Wiber-Event-Time: "]
        let hasOnlyAdded =
            original.headers.isEmpty
            && copied.headers.split(whereSeparator: "\r\n".utf8.contains).allSatisfy { line in
                added.contains { line.starts(with: $0.utf8) }
            }
        guard parts == [copied.subject, hasOnlyAdded ? [] : copied.headers, copied.payload] else {
            throw mismatch("has other content in the copy", copied.sequence)
        }
        if copied.time != original.time {
            // Wiber's timestamps rise strictly. Those of nats-server can fall after a failover.
            let isAfterGap = previous?.sequence != copied.sequence - 1
            guard copied.time > original.time, isAfterGap || copied.time == previous?.time.next
            else { throw mismatch("has another timestamp in the copy", copied.sequence) }
            retimed += 1
        }
        for part in parts {
            checksum = part.withUnsafeBytes { CRC32C.checksum($0, from: checksum ?? 0) }
        }
        verified += 1
    }

    /// Accepts that the mirror lacks a message only if a limit removes it on both sides.
    private func checkIsGone(_ message: RemoteMessage) async throws {
        let limit = UnixTime.now.nanoseconds + Self.expiryMargin
        let age = limit - min(limit, message.time.rawValue)
        if plan.ageMax > 0, age >= plan.ageMax { return }
        if let length = message.timeToLive, age >= length { return }
        let found = try await StreamCursor.retrying {
            try await origin.message(from: message.sequence)
        }
        guard found?.sequence == message.sequence else { return }
        throw mismatch("is missing from the copy", message.sequence)
    }

    private mutating func deleteSurplus() async throws {
        try await withThrowingDiscardingTaskGroup { [topic, surplus] group in
            for sequence in surplus {
                group.addTask {
                    do {
                        try await topic.deleteMessage(at: sequence)
                    } catch let error as WiberError where error.code == .messageNotFound {
                        return  // A limit has removed it meanwhile.
                    }
                }
            }
        }
        (removed, surplus) = (removed + UInt64(surplus.count), [])
    }

    private func mismatch(_ problem: String, _ sequence: UInt64) -> ClientError {
        .refused(
            "Message \(sequence) of \(plan.name) \(problem). The origin is unchanged. Delete the"
                + " copy with `wiber topic rm \(plan.name)`, and run `wiber migrate copy` again."
        )
    }
}
