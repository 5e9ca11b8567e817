import WiberBase
import WiberBroker

/// A copy of a reply from the JetStream API.
struct Reply {
    let headers: [UInt8]
    let payload: [UInt8]

    init(_ message: NATSPublish) {
        headers = message.headers.map { Array($0) } ?? []
        payload = Array(message.payload)
    }

    /// The code of a status message; `nil` for any other message.
    var status: Int? {
        guard headers.withUnsafeBytes(NATSHeaders.hasStatus) else { return nil }
        return Int(String(decoding: headers.dropFirst(9).prefix(3), as: UTF8.self)) ?? 0
    }

    /// The code and the description of a status message.
    var statusLine: [UInt8] { Array(headers.dropFirst(9).prefix { $0 >= 0x20 }) }

    /// The epoch of a leader that has refused the request's fence; `nil` for any other reply.
    var refusingEpoch: UInt64? {
        guard status != nil, statusLine.starts(with: Fence.refusal.utf8) else { return nil }
        return UInt64(
            String(decoding: statusLine.dropFirst(Fence.refusal.utf8.count), as: UTF8.self)
        )
    }

    func value(of name: StaticString) -> [UInt8]? {
        headers.withUnsafeBytes { NATSHeaders.bytes(of: name, in: $0) }
    }

    func number(_ name: StaticString) -> UInt64? {
        value(of: name).flatMap { UInt64(String(decoding: $0, as: UTF8.self)) }
    }
}
