public import WiberBase

/// The facts that the log has about a delivered job, beyond those of any message
/// (docs/design/jobs.md#answers-and-leases).
///
/// They take 8 bytes, and keep their defaults in other consumers.
struct JobTerms: Equatable, Sendable {
    /// The number of deliveries that were handed back.
    var releases: UInt32 = 0
    /// From the lowest bit: the ``end`` (3 bits), ``isRepeat``, the lease in milliseconds plus 1
    /// (27 bits), and ``diesLate``.
    private var packed: UInt32 = 0

    private static let lateDeathBit: UInt32 = 1 << 31

    init() {}

    /// The end of the last delivery that was sent.
    var end: DeliveryEnd {
        get { DeliveryEnd(rawValue: UInt8(packed & 7)) ?? .unanswered }
        set { packed = packed & ~7 | UInt32(newValue.rawValue) }
    }

    /// Whether the job is reserved for a repeated pull, which gets the same delivery again.
    ///
    /// A worker may have the job, which therefore keeps the deadline of its lease.
    var isRepeat: Bool {
        get { packed & 8 != 0 }
        set { packed = newValue ? packed | 8 : packed & ~8 }
    }

    /// The length that the worker has chosen for its lease, in nanoseconds; `nil` for `ack_wait`.
    ///
    /// It is at least 1, because an ack wait of 0 has no limit.
    var lease: UInt64? {
        get {
            let stored = (packed & ~Self.lateDeathBit) >> 4
            return stored == 0 ? nil : max(1, UInt64(stored - 1) * 1_000_000)
        }
        set {
            let milliseconds = newValue.map { (min($0, JobAnswer.leaseMax) + 999_999) / 1_000_000 }
            let stored = UInt32(milliseconds.map { $0 + 1 } ?? 0)
            packed = packed & (Self.lateDeathBit | 15) | stored << 4
        }
    }

    /// Whether the job's last pull has asked for ``PullRequest/diesLate``; from feature level 2 on.
    var diesLate: Bool {
        get { packed & Self.lateDeathBit != 0 }
        set { packed = newValue ? packed | Self.lateDeathBit : packed & ~Self.lateDeathBit }
    }

    /// Takes the lease and the other terms that a pull asks for.
    mutating func adopt(_ request: PullRequest?) {
        lease = request?.lease
        diesLate = request?.diesLate == true
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        releases = try reader.integer()
        packed = try reader.integer()
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(releases)
        bytes.appendInteger(packed)
    }
}

/// The pull for which a job is reserved or was sent, until any answer shows that a worker has it.
struct Recipient: Equatable, Sendable {
    /// The digest of the pull's ID and its user; 0 if it has no ID.
    var pull: UInt64 = 0
    /// The raw ID of the only channel that can have the job, whose node may return it; 0 for none.
    var channel: UInt64 = 0
    /// The number of the reservation, which each leader counts up from a random start.
    var number: UInt64 = 0

    /// Returns the recipient of the job that is `offset` places later in the same run.
    func advanced(by offset: UInt64) -> Recipient {
        Recipient(pull: pull, channel: channel, number: number &+ offset)
    }
}

/// The part of a run that only the jobs of a queue have.
struct LoggedTerms {
    var terms = JobTerms()
    var recipient: Recipient?
    var firstDeliveredAt = Timestamp.zero
    var attemptsMax: UInt16 = 0

    init() {}

    init(from reader: inout ByteReader) throws(CodecError) {
        terms = try JobTerms(from: &reader)
        let flags = try reader.integer(UInt8.self)
        guard flags < 8 else { throw .invalid(field: "terms", value: UInt64(flags)) }
        if flags & 1 != 0 {
            recipient = Recipient(
                pull: try reader.integer(),
                channel: try reader.integer(),
                number: try reader.integer()
            )
        }
        if flags & 2 != 0 { firstDeliveredAt = try reader.identifier() }
        if flags & 4 != 0 { attemptsMax = try reader.integer() }
    }
}

extension ProgressRun {
    func encodeTerms(into bytes: inout [UInt8]) {
        terms.encode(into: &bytes)
        let flags: UInt8 = (recipient == nil ? 0 : 1) | (firstDeliveredAt == .zero ? 0 : 2)
        bytes.append(attemptsMax == 0 ? flags : flags | 4)
        if let recipient {
            bytes.appendInteger(recipient.pull)
            bytes.appendInteger(recipient.channel)
            bytes.appendInteger(recipient.number)
        }
        if firstDeliveredAt > .zero { bytes.appendInteger(firstDeliveredAt.rawValue) }
        if attemptsMax > 0 { bytes.appendInteger(attemptsMax) }
    }
}

extension OpenMessage {
    /// The number of deliveries that were not handed back.
    var attempts: UInt32 { deliveries - min(deliveries, terms.releases) }

    /// Counts the delivery that is being sent, unless it repeats the last one.
    mutating func countDelivery() {
        if !terms.isRepeat, deliveries < .max { deliveries += 1 }
        terms.isRepeat = false
        terms.end = .unanswered
    }

    /// The facts about the last delivery, if there was one.
    var receipt: DeadReceipt? {
        guard deliveries > 0 else { return nil }
        let releases = UInt64(terms.releases)
        return DeadReceipt(deliveries: UInt64(deliveries), releases: releases, end: terms.end)
    }
}

extension ProgressTracker {
    /// Notes how the current delivery of a job has ended.
    mutating func endDelivery(at position: Int, _ end: DeliveryEnd) {
        setRecipient(nil, of: progress.open[position].sequence)
        if end == .failure || end == .timeout || end == .termination { failedAttempts &+= 1 }
        update(at: position, .now) { job in
            job.terms.end = end
            job.terms.isRepeat = false
            if end == .release, job.attempts > 0 { job.terms.releases += 1 }
        }
    }
}

extension Redelivery {
    /// Ends a job's reservation for a repeated pull, or returns `false` if it has none.
    ///
    /// An earlier copy of the pull may have delivered the job, so its lease goes on.
    mutating func resumeLease(at position: Int, _ tracker: inout ProgressTracker) -> Bool {
        guard tracker.progress.open[position].terms.isRepeat else { return false }
        if Mutant.lateCopyReleasesJob.isOn {
            tracker.endDelivery(at: position, .release)
            return false
        }
        tracker.update(at: position, .now) { job in
            job.terms.isRepeat = false
            job.wait = .ack
        }
        setDeadline(at: position, tracker.progress.open[position].deadline, &tracker)
        return true
    }
}

extension JobMachine.State {
    /// Creates the state of a job that has died after a delivery with this end.
    public init(deadAfter end: DeliveryEnd) {
        switch end {
        case .unanswered: self = .dead
        case .timeout: self = .deadAfterTimeout
        case .failure: self = .deadAfterFailure
        case .release: self = .deadAfterRelease
        case .termination: self = .terminated
        }
    }

    /// Creates the state of a job that is open or waits for a retry.
    init(_ job: OpenMessage) {
        if job.deliveries == 0 {
            self = .waiting
        } else if job.stage == .dead {
            self.init(deadAfter: job.terms.end)
        } else if job.mark == .canceling {
            self = .canceling
        } else if job.wait != .delay && job.stage != .due {
            self = .running
        } else {
            switch job.terms.end {
            case .timeout: self = .timedOut
            case .failure: self = .failed
            case .release: self = .released
            case .unanswered, .termination: self = .recalled
            }
        }
    }
}
