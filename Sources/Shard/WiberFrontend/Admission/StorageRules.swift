import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream
import WiberSubject

/// The rules for the headers of a message that a topic captures, which are the same for all origins.
///
/// A header must not give its publisher more than the subject does.
enum StorageRules {
    typealias Failure = (code: ErrorCode, text: String)

    /// Whether a client's header block needs no refusal, rewriting or path of its own.
    @inline(__always)
    static func isOrdinary(
        _ headers: UnsafeRawBufferPointer,
        _ options: PublishOptions,
        isRestricted: Bool
    ) -> Bool {
        guard !NATSHeaders.hasStatus(headers), refusal(ofSizes: options, headers) == nil else {
            return false
        }
        return options.isPlain
            || !(options.has(.traceDestination) || options.has(.batch) || options.has(.source)
                || options.has(.delay) || options.has(.schedule) || options.has(.scheduler)
                || isRestricted && options.has(.rollup))
    }

    /// Returns the error for a message that the topic must not store, or `nil` if there is none.
    ///
    /// Only the first message of a run can have one. `isCopied` tells whether another topic sources
    /// this one.
    static func refusal(
        of admitted: Admitted,
        in topic: @autoclosure () -> TopicConfiguration,
        isCopied: () -> Bool
    ) -> Failure? {
        let (origin, options) = (admitted.origin, admitted.options[0])
        guard !origin.isOversized else {
            return (.tooLong, "The message exceeds max_payload. Give both servers the same limit.")
        }
        guard let headers = admitted.messages[0].headers else { return nil }
        if let failure = refusal(ofSizes: options, headers) { return failure }
        guard !options.isPlain else { return nil }
        // In a republished message, only a rollup still has an effect.
        let isNew = origin.hops == 0
        if isNew, options.has(.source) {
            return (
                .copy, "message stream source header is not allowed: remove \(Header.source)."
            )
        }
        let rollup = Rollup(options, headers, subject: admitted.subject)
        guard origin.source == nil else {
            if isNew, let header = options.firstHeader(with: .refusedAcrossAccounts) {
                let text = "Another account's topic accepts no schedules or delays."
                return (.forbidden, "\(text) Remove the header \(header).")
            }
            guard rollup != nil else { return nil }
            return (.forbidden, "Another account's topic accepts no wide rollup. \(Rollup.advice)")
        }
        guard let permissions = origin.permit?.permissions else { return nil }
        if let rollup, !rollup.isPermitted(by: permissions, in: topic(), isCopied: isCopied) {
            let text = "This user may not roll up subjects to which it may not publish."
            return (.forbidden, "\(text) \(Rollup.advice)")
        }
        return options.usesFeature ? refusal(ofSchedule: headers, permissions) : nil
    }

    /// Returns the headers that a topic stores, which may be none; `nil` if they stay as they are.
    static func storedHeaders(of admitted: Admitted) -> [UInt8]? {
        guard let given = admitted.messages[0].headers else { return nil }
        let origin = admitted.origin
        // A reader that publishes the message again must start no trace.
        let endsTrace =
            admitted.options[0].has(.traceDestination)
            && (admitted.trace != nil || origin.link != nil)
        // The conditions of an exporter's publish are meant for the exporter's topic.
        let endsConditions = origin.link?.value.rule.kind == .stream
        guard endsTrace || endsConditions || origin.hasRequestInfo else {
            return NATSHeaders.hasStatus(given) ? NATSHeaders.withoutStatus(given) : nil
        }
        let headers = NATSHeaders.rewritten(
            given,
            dropping: { line in
                endsTrace && line.isHeader(.traceDestination)
                    || endsConditions && line.isHeader(.conditions)
                    || origin.hasRequestInfo && NATSHeaders.line(line, spells: .requestInfo)
            },
            adding: endsTrace ? [(.traceDestination, Array("trace disabled".utf8))] : []
        )
        guard !headers.elementsEqual("NATS/1.0\r\n\r\n".utf8) else { return [] }
        return headers.withUnsafeBytes {
            NATSHeaders.hasStatus($0) ? NATSHeaders.withoutStatus($0) : headers
        }
    }

    @inline(__always)
    private static func refusal(
        ofSizes options: PublishOptions,
        _ headers: UnsafeRawBufferPointer
    ) -> Failure? {
        if headers.count > NATSHeaders.lengthMax {
            return (.tooLong, "header size exceeds maximum allowed of 64k")
        }
        guard headers.count > LineLimits.idLengthMax,
            options.value(of: .id, in: headers)?.count ?? 0 > LineLimits.idLengthMax
        else { return nil }
        return (.tooLong, "\(Header.id) is too long: use at most \(LineLimits.idLengthMax) bytes.")
    }

    /// Refuses a schedule that would write, read or cancel where its publisher may not.
    private static func refusal(
        ofSchedule headers: UnsafeRawBufferPointer,
        _ permissions: Permissions
    ) -> Failure? {
        for header in [Header.scheduleTarget, .scheduler] {
            guard let subject = NATSHeaders.value(of: header, in: headers),
                !permissions.mayPublish(to: subject)
            else { continue }
            return (.forbidden, "This user may not publish to the subject in \(header).")
        }
        guard let source = NATSHeaders.value(of: .scheduleSource, in: headers),
            !permissions.maySubscribe(to: source, queue: nil)
                || permissions.denies(source, queue: nil)
        else { return nil }
        return (
            .forbidden, "This user may not subscribe to the subject in \(Header.scheduleSource)."
        )
    }

    /// A rollup that deletes the messages of other subjects.
    private enum Rollup {
        case all
        case pattern([UInt8])

        static let advice = "Use \(Header.rollup): sub on a subject without wildcards."

        init?(
            _ options: PublishOptions,
            _ headers: UnsafeRawBufferPointer,
            subject: UnsafeRawBufferPointer
        ) {
            guard let scope = options.value(of: .rollup, in: headers) else { return nil }
            if scope.elementsEqual("all".utf8, by: { $0 | 0x20 == $1 }) {
                self = .all
            } else if subject.contains(where: "*>".utf8.contains) {
                // A topic's transform can turn a part of a token into a wildcard.
                self = .pattern(Array(subject))
            } else {
                return nil
            }
        }

        func isPermitted(
            by permissions: Permissions,
            in topic: borrowing TopicConfiguration,
            isCopied: () -> Bool
        ) -> Bool {
            // A copy keeps the header, which then deletes messages of the other topic too.
            if topic.stream.copying.republish != nil || isCopied() {
                return permissions.mayPublish(toAll: Array(Endpoint.streamPurge.subject("*").utf8))
            }
            if permissions.mayPublish(to: Endpoint.streamPurge.subject(topic.name)) { return true }
            switch self {
            case .all: return topic.subjects.allSatisfy { permissions.mayPublish(toAll: $0.utf8) }
            case .pattern(let pattern): return permissions.mayPublish(toAll: pattern)
            }
        }
    }
}
