import WiberBase

/// The headers of delete markers, and of the messages that must not expire before them.
enum DeleteMarker {
    private static let second: UInt64 = 1_000_000_000

    /// Returns a marker's lifetime in nanoseconds, which is the setting in whole seconds.
    static func timeToLive(_ setting: UInt64) -> UInt64 { max(1, setting / second) * second }

    /// Returns a marker's header block, with the lifetime as Go prints a duration.
    static func headers(_ setting: UInt64) -> [UInt8] {
        let seconds = timeToLive(setting) / second
        let hours = seconds >= 3_600 ? "\(seconds / 3_600)h" : ""
        let minutes = seconds >= 60 ? "\(seconds / 60 % 60)m" : ""
        let lines = [
            "NATS/1.0", "\(Header.markerReason): MaxAge",
            "\(Header.timeToLive): \(hours)\(minutes)\(seconds % 60)s",
            "\(Header.rollup): sub", "", "",
        ]
        return Array(lines.joined(separator: "\r\n").utf8)
    }

    /// Returns whether a message already tells readers that its subject is gone.
    static func isMarker(_ body: MessageBody) -> Bool {
        guard let headers = body.headers else { return false }
        return NATSHeaders.value(of: .markerReason, in: headers) != nil
            || NATSHeaders.value(of: .keyOperation, in: headers)?.elementsEqual("PURGE".utf8)
                == true
    }

    /// Returns the headers with `Nats-TTL` raised to the markers' lifetime, or `nil` if they stay.
    ///
    /// A message that expires before an older one of its subject leaves no marker. Watchers get as
    /// long to see it as they would get to see a marker. With one message per subject, there is no
    /// older one.
    static func raisingTimeToLive(
        in headers: UnsafeRawBufferPointer,
        _ topic: TopicConfiguration
    ) -> [UInt8]? {
        let least = timeToLive(topic.stream.deleteMarkerTimeToLive)
        guard topic.retention.maxPerSubject != 1,
            let text = NATSHeaders.value(of: .timeToLive, in: headers),
            case .nanoseconds(let length)? = NATSTimeToLive(text), length < least,
            let block = headers.baseAddress, let value = text.baseAddress
        else { return nil }
        var raised = Array(headers[..<(value - block)])
        raised.appendDecimal(least / second)
        return raised + headers[(value - block + text.count)...]
    }
}
