import WiberBase
import WiberConsumer
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// One message of an origin, which its sequence and its timestamp tell from all others.
struct OriginMark: Equatable {
    /// The most by which a mirror raises equal timestamps, in nanoseconds.
    private static let tolerance: UInt64 = 10_000

    let sequence: Sequence
    let time: Timestamp

    func isSame(as message: Message) -> Bool {
        max(time, message.time).rawValue - min(time, message.time).rawValue <= Self.tolerance
    }
}

/// Decides whether an external origin continues what a copy has, without a clock
/// (docs/design/copies.md#external-origins).
///
/// Each attempt reads the last copied message again. If the origin has another message there, or
/// ends before it, a mirror stops. A source goes back to the last message that is still the same.
final class OriginLineage {
    private let target: CopyTarget

    private static let marksMax = 64
    /// The time for which an origin must end too early, because a deposed leader may have answered.
    private static let behindPatience = Instant.Span.seconds(5)

    /// Some of the copied messages, oldest first, of which the latest are consecutive.
    private var marks: [OriginMark] = []
    /// Whether the position has gone back, and the message before it is not confirmed yet.
    private var isRewinding = false
    /// Whether the origin is known to have another identity than the position.
    private var isReplaced = false
    /// Whether the origin has imported messages, and so may continue a stream that it replaces.
    private var isRestored = false
    /// The creation time of an origin that does not continue this mirror.
    private var rejected: Timestamp?
    private var behindSince: Instant?
    private var startTime: Timestamp

    init(_ target: CopyTarget) {
        self.target = target
        startTime = target.origin.startTime
        if target.position.next == .zero { target.position.next = target.origin.firstSequence }
    }

    /// The last copied message, if the position is directly after it or after a gap.
    private var anchor: OriginMark? {
        let position = target.position
        guard position.lastTime > .zero, position.next > Sequence(1) else { return nil }
        return OriginMark(sequence: position.next.previous, time: position.lastTime)
    }

    /// The first message to ask for, which is one that the copy has if there is any.
    var start: SourcingRequest.Start {
        let next = target.position.next
        return next == .zero ? .time(startTime) : .sequence(anchor?.sequence ?? next)
    }

    // MARK: Before reading

    /// Compares the origin with the position, and returns why nothing can be copied.
    func review(_ origin: StreamDescription, at now: Instant) -> OriginStatus.Problem? {
        guard origin.created != rejected else { return .recreated }
        let known = target.position.origin
        if !OriginIdentity.isHash(known) { isReplaced = known != .zero && known != origin.created }
        isRestored = origin.hasImported
        if Mutant.recreatedOriginContinued.isOn, isReplaced {
            (target.position.lastTime, isReplaced) = (.zero, false)
        }
        guard let anchor else {
            let isContinued = !isReplaced || isRestored || hasNothingOlder(origin)
            return isContinued ? nil : diverge(from: origin)
        }
        guard origin.end <= anchor.sequence.rawValue else {
            behindSince = nil
            return nil
        }
        // A mirror that was created again gets the same messages as before.
        guard !origin.isMirror else { return .behind }
        return isReplaced ? diverge(from: origin) : fallBehind(origin, at: now)
    }

    /// Sets the start of a request, and the identity that guards it.
    ///
    /// A durable consumer keeps its first start. On a recreated stream, that must not be the
    /// position, or the messages before it would never be delivered.
    func prepare(_ request: inout SourcingRequest, for origin: StreamDescription?) {
        let known = target.position.origin
        if !isReplaced, known != .zero, origin == nil || OriginIdentity.isHash(known) {
            request.identity = known
        }
        let isSafe = origin.map { !$0.removesAcknowledged } ?? (request.identity != nil)
        let isFirstStart = anchor == nil && (!isReplaced || origin != nil)
        request.start = isSafe || isFirstStart ? start : .sequence(Sequence(1))
    }

    func didRefuseIdentity() { isReplaced = true }

    /// Returns the check for the first messages of an attempt, or `nil` if the origin is unknown.
    ///
    /// `header` is the identity that the origin has given with a consumer.
    func check(for origin: StreamDescription?, header: Timestamp?) -> CopyIntake.Check? {
        let (known, given) = (target.position.origin, [origin?.created, header].compactMap { $0 })
        let isHash = OriginIdentity.isHash(known)
        let comparable = given.first { OriginIdentity.isHash($0) == isHash }
        guard let identity = comparable ?? (known == .zero || isHash ? given.first : nil) else {
            return nil
        }
        if comparable != nil, known != .zero {
            // Wiber accepts the identity of a stream that it has restored.
            if origin == nil, !isReplaced { isRestored = identity != known }
            isReplaced = identity != known
        }
        if origin == nil, anchor == nil, isReplaced, !isRestored, diverge(from: nil) != nil {
            return nil
        }
        if let next = anchor?.sequence { marks.removeAll { $0.sequence > next } }
        let isTrusted = !isRewinding && (!isReplaced || isRestored)
        return CopyIntake.Check(
            identity: identity,
            anchor: anchor,
            acceptsMissingAnchor: isTrusted || origin.map(hasNothingOlder) == true
        )
    }

    private func hasNothingOlder(_ origin: StreamDescription) -> Bool {
        origin.first >= target.position.next.rawValue
    }

    // MARK: While reading

    /// Notes that the origin continues the position.
    func didConfirm(_ identity: Timestamp) {
        if anchor == nil { marks = [] }
        (target.position.origin, behindSince) = (identity, nil)
        (isRewinding, isReplaced) = (false, false)
    }

    func didReceive(_ message: Message) {
        guard !target.isMirror else { return }
        if marks.count == Self.marksMax {
            let half = Self.marksMax / 2
            marks = marks.indices.filter { $0 >= half || $0.isMultiple(of: 2) }.map { marks[$0] }
        }
        marks.append(OriginMark(sequence: message.sequence, time: message.time))
    }

    /// Handles an origin that ends before the last copied message, and returns the problem.
    func fallBehind(_ origin: StreamDescription?, at now: Instant) -> OriginStatus.Problem? {
        let since = behindSince ?? now
        behindSince = since
        guard isReplaced || !target.isMirror && now.since(since) >= Self.behindPatience else {
            return .behind
        }
        return diverge(from: origin)
    }

    /// Moves a source back, because the origin lacks its last message; a mirror gets a problem.
    func diverge(from origin: StreamDescription?) -> OriginStatus.Problem? {
        guard !target.hasMirrored else {
            if isReplaced { rejected = origin?.created }
            return .recreated
        }
        let end = min(anchor?.sequence.rawValue ?? 0, origin?.end ?? .max)
        let isNew = isReplaced && !isRestored
        marks.removeAll { isNew || $0.sequence.rawValue >= end }
        if isNew {
            target.warn("the origin was recreated", reason: "It is copied from its first message.")
        } else if !isRewinding {
            let text = "Copying goes back to the last message that is known to be the same."
            target.warn("the origin has lost messages that were copied", reason: text)
        }
        if let mark = marks.last {
            (target.position.next, target.position.lastTime) = (mark.sequence.next, mark.time)
            isRewinding = true
            return nil
        }
        let lastTime = target.position.lastTime
        target.position = CopyPosition(next: Sequence(1))
        if Mutant.recreatedOriginByTime.isOn {
            (startTime, target.position.next) = (lastTime.next, .zero)
        }
        (isRewinding, isReplaced, behindSince) = (false, false, nil)
        return nil
    }
}
