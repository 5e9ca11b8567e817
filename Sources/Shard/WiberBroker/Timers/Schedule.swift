import WiberBase
import WiberPeerProtocol
import WiberSubject

/// The headers of a message that stores other messages later (NATS ADR-51).
struct Schedule {
    private static let removedInRun = Header.all(with: .removedInRun)

    /// Returns a zone's offset from UTC at a Unix time, both in seconds.
    typealias Zones = (_ zone: String, _ time: Int) -> Int?

    private enum Pattern {
        case once(Timestamp)
        case every(nanoseconds: UInt64)
        case cron(Cron, zone: String)
    }

    private static let second: UInt64 = 1_000_000_000
    static let shorthands = [
        ("@yearly", "0 0 0 1 1 *"), ("@annually", "0 0 0 1 1 *"), ("@monthly", "0 0 0 1 * *"),
        ("@weekly", "0 0 0 * * 0"), ("@daily", "0 0 0 * * *"), ("@midnight", "0 0 0 * * *"),
        ("@hourly", "0 0 * * * *"),
    ]
    private static let patternLengthMax = 1_024

    private let pattern: Pattern
    private let zones: Zones
    /// The subject of the messages that the schedule stores.
    let target: [UInt8]
    /// The subject whose last message they repeat, if any.
    let source: [UInt8]?
    /// The value of their `Nats-TTL`, if any.
    let timeToLive: [UInt8]?
    /// Whether each of them deletes the earlier messages of the target.
    let rollsUp: Bool

    /// Reads the headers, and checks everything that does not depend on the topic.
    init(_ headers: UnsafeRawBufferPointer?, zones: @escaping Zones) throws(PublishRefusal) {
        self.zones = zones
        let zone = NATSHeaders.text(of: .scheduleTimeZone, in: headers)
        if let zone, zones(zone, 0) == nil { throw PublishRefusal(.timeZoneInvalid) }
        guard let text = NATSHeaders.bytes(of: .schedule, in: headers),
            let pattern = Self.pattern(text, zone: zone)
        else { throw PublishRefusal(.schedulePatternInvalid) }
        self.pattern = pattern
        timeToLive = NATSHeaders.bytes(of: .scheduleTimeToLive, in: headers)
        if let timeToLive, NATSTimeToLive(timeToLive) == nil {
            throw PublishRefusal(.scheduleTimeToLiveInvalid)
        }
        let rollup = NATSHeaders.text(of: .scheduleRollup, in: headers)
        guard rollup ?? "sub" == "sub" else { throw PublishRefusal(.scheduleRollupInvalid) }
        rollsUp = rollup != nil
        target = NATSHeaders.bytes(of: .scheduleTarget, in: headers) ?? []
        source = NATSHeaders.bytes(of: .scheduleSource, in: headers)
    }

    private static func pattern(_ text: [UInt8], zone: String?) -> Pattern? {
        guard text.count <= patternLengthMax else { return nil }
        if text.starts(with: "@at ".utf8), zone == nil {
            let time = String(decoding: text.dropFirst(4), as: UTF8.self)
            return Timestamp(clampingRFC3339: time).map { .once($0) }
        }
        if text.starts(with: "@every ".utf8), zone == nil {
            guard let span = DurationText.parseGo(text.dropFirst(7))?.nanoseconds,
                (second...UInt64(Int64.max)).contains(span)
            else { return nil }
            return .every(nanoseconds: span)
        }
        let expanded = shorthands.first { text.elementsEqual($0.0.utf8) }.map { Array($0.1.utf8) }
        return (try? Cron(expanded ?? text)).map { .cron($0, zone: zone ?? "UTC") }
    }

    /// Whether the schedule stays after it has run.
    var repeats: Bool { if case .once = pattern { false } else { true } }

    /// Returns the first run after `time` of a schedule that was stored at `start`, if there is one.
    ///
    /// A schedule that does not repeat has its one run even if that is in the past.
    func run(after time: Timestamp, start: Timestamp) -> Timestamp? {
        let time = min(max(time, start).rawValue, UInt64.max / 2)
        switch pattern {
        case .once(let run): return run
        case .every(let span):
            let first = (min(start.rawValue, time) + Self.second / 2) / Self.second * Self.second
            let past = first + (time - min(first, time)) / span * span
            return past < UInt64.max / 2 - span ? Timestamp(past + span) : nil
        case .cron(let cron, let zone):
            let next = cron.next(after: Int(time / Self.second)) { zones(zone, $0) ?? 0 }
            return next.map { Timestamp(UInt64($0) * Self.second) }
        }
    }

    /// Returns the time at which the TTL of a schedule that was stored at `start` ends.
    static func end(
        of body: MessageBody,
        start: Timestamp,
        in topic: borrowing TopicConfiguration
    ) -> Timestamp {
        let length: UInt64? =
            switch NATSHeaders.bytes(of: .timeToLive, in: body.headers).flatMap(NATSTimeToLive.init)
            {
            case .never: nil
            case .nanoseconds(let length): length
            case nil: topic.timeToLiveDefault
            }
        let (end, didOverflow) = start.rawValue.addingReportingOverflow(length ?? .max)
        return Timestamp(didOverflow ? .max : end)
    }

    /// Whether the target and the source are subjects to which a client could publish.
    var hasValidSubjects: Bool {
        [target, source ?? target].allSatisfy {
            $0.count <= NATSPublish.subjectMax && Self.isLiteral($0)
        }
    }

    /// Checks a new schedule on `subject` against the settings of its topic.
    func check(subject: [UInt8], in topic: TopicConfiguration) throws(PublishRefusal) {
        func isOwn(_ other: [UInt8]) -> Bool {
            other != subject && other.count <= NATSPublish.subjectMax && Self.isLiteral(other)
                && topic.subjects.contains { Subject.overlaps($0.utf8, other) }
        }
        if timeToLive != nil, !topic.allowsTimeToLive { throw PublishRefusal(.timeToLiveRefused) }
        guard isOwn(target) else { throw PublishRefusal(.scheduleTargetInvalid) }
        if let source, source == target || !isOwn(source) {
            throw PublishRefusal(.scheduleSourceInvalid)
        }
    }

    static func isLiteral(_ subject: [UInt8]) -> Bool {
        subject.withUnsafeBytes { Subject.isValid($0) && Subject.isLiteral($0) }
    }

    /// Returns the headers of a run of the schedule on `subject`, made from those of `template`.
    func headers(from template: MessageBody, subject: [UInt8], next: Timestamp?) -> [UInt8] {
        var fields = [
            (Header.scheduler, subject),
            (.scheduleNext, Array((next?.shortRFC3339 ?? "purge").utf8)),
        ]
        if let timeToLive { fields.append((.timeToLive, timeToLive)) }
        if rollsUp { fields.append((.rollup, Array("sub".utf8))) }
        return NATSHeaders.rewritten(
            template.headers,
            dropping: { $0.isHeader(among: Self.removedInRun) },
            adding: fields
        )
    }
}

extension Timestamp {
    /// The time in RFC 3339, without zeros at the end of its fraction.
    fileprivate var shortRFC3339: String {
        var bytes = Array(rfc3339.utf8.dropLast())
        while bytes.count > 19,
            [UInt8(ascii: "0"), UInt8(ascii: ".")].contains(bytes[bytes.count - 1])
        {
            bytes.removeLast()
        }
        return String(decoding: bytes, as: UTF8.self) + "Z"
    }
}
