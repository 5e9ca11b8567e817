import WiberBase
import WiberClientProtocols
public import WiberConsumer

extension KeySource {
    /// Returns a message's key, which points into its subject or its headers, or `nil` if it has none.
    public func key(
        subject: UnsafeRawBufferPointer,
        headers: UnsafeRawBufferPointer?
    ) -> UnsafeRawBufferPointer? {
        switch self {
        case .subject: return subject
        case .token(let number):
            var rest = subject[...]
            for _ in 1..<max(1, number) {
                guard let dot = rest.firstIndex(of: UInt8(ascii: ".")) else { return nil }
                rest = rest[(dot + 1)...]
            }
            return UnsafeRawBufferPointer(rebasing: rest.prefix { $0 != UInt8(ascii: ".") })
        case .header(let name):
            guard let headers else { return nil }
            // HTTP/2, proxies and HTTP libraries change the case of names
            // (docs/design/security.md#proxies).
            let value = name.withUnsafeBytes {
                NATSHeaders.valueOrEmpty(of: $0, in: headers)
                    ?? NATSHeaders.valueOrEmpty(ofAnyCase: $0, in: headers)
            }
            return value.flatMap { $0.isEmpty ? nil : $0 }
        }
    }
}

extension MessagePriority {
    /// Reads a message's priority, which is `normal` unless the header names another.
    public init(headers: UnsafeRawBufferPointer?) {
        let value = headers.flatMap { NATSHeaders.value(of: .priority, in: $0) }
        self = value.flatMap { MessagePriority(name: $0) } ?? .normal
    }
}

/// The metadata keys of ``Scheduling``.
enum SchedulingMetadata {
    /// Checks that they fit a consumer's other settings.
    static func check(_ settings: ConsumerConfiguration) throws(APIError) {
        let (metadata, scheduling) = (settings.metadata, settings.scheduling)
        func require(_ holds: Bool, _ text: @autoclosure () -> String) throws(APIError) {
            guard holds else { throw APIError(400, 10_003, text()) }
        }
        let (key, inFlight) = (KeySource.metadataKey, Scheduling.keyInFlightKey)
        for name in [inFlight, Scheduling.keyRateKey] where metadata[name] != nil {
            try require(
                scheduling.keySource != nil,
                "\(name) is a limit for each key, and the consumer has no \(key)."
            )
        }
        guard scheduling.reorders else { return }
        let name = scheduling.keySource == nil ? Scheduling.prioritiesKey : key
        try require(
            settings.ackPolicy == .explicit,
            "\(name) needs the ack policy explicit, because messages are not delivered in log order."
        )
        try require(
            settings.reorderWindow == 0,
            "\(name) cannot be combined with event-time order. Remove it or \(OrderMetadata.orderKey)."
        )
    }
}
