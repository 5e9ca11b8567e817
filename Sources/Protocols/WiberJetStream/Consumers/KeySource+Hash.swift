import WiberBase
import WiberClientProtocols
public import WiberConsumer

extension KeySource {
    /// Returns the 64-bit FNV-1a hash of a message's key, or `nil` if the message has no key.
    public func hash(subject: UnsafeRawBufferPointer, headers: UnsafeRawBufferPointer?) -> UInt64? {
        key(subject: subject, headers: headers)?.reduce(0xcbf2_9ce4_8422_2325) {
            ($0 ^ UInt64($1)) &* 0x100_0000_01b3
        }
    }

    private func key(
        subject: UnsafeRawBufferPointer,
        headers: UnsafeRawBufferPointer?
    ) -> Slice<UnsafeRawBufferPointer>? {
        switch self {
        case .subject: return subject[...]
        case .token(let number):
            var rest = subject[...]
            for _ in 1..<max(1, number) {
                guard let dot = rest.firstIndex(of: UInt8(ascii: ".")) else { return nil }
                rest = rest[(dot + 1)...]
            }
            return rest.prefix { $0 != UInt8(ascii: ".") }
        case .header(let name):
            guard let headers else { return nil }
            let value = name.withUnsafeBytes { NATSHeaders.valueOrEmpty(of: $0, in: headers) }
            return value.flatMap { $0.isEmpty ? nil : $0[...] }
        }
    }

    /// Checks the metadata key `wiber.key` against a consumer's other settings.
    static func check(_ settings: ConsumerConfiguration) throws(APIError) {
        guard settings.metadata[metadataKey] != nil else { return }
        let rules = [
            (
                settings.keySource == nil,
                "Invalid \(metadataKey): use subject, subject:N for the Nth token of the subject,"
                    + " or header:Name."
            ),
            (
                settings.ackPolicy != .explicit,
                "Order by key needs the ack policy explicit, because an acknowledgement releases"
                    + " the key's next message."
            ),
            (
                settings.reorderWindow > 0,
                "Order by key cannot be combined with event-time order. Remove \(metadataKey) or"
                    + " \(OrderMetadata.orderKey)."
            ),
        ]
        for (isBroken, text) in rules where isBroken { throw APIError(400, 10_003, text) }
    }
}
