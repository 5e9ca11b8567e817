public import WiberBase

/// The time at which one of a node's certificates expires, and the use of that certificate.
///
///     byte  size  field
///     0     8     time   nanoseconds since 1970
///     8     1     kind   0 own, 1 chain, 2 authority
///     9     1     ports  a bit for each port: 1 clients, 2 HTTP, 4 peers, 8 WebSocket
public struct CertificateExpiry: Equatable, Sendable {
    /// The place of a certificate in a port's files.
    public enum Kind: String, CaseIterable, Sendable {
        /// The first certificate in `cert_file`.
        case own
        /// A later certificate in `cert_file`.
        case chain
        /// A certificate in `ca_file`.
        case authority
    }

    /// How urgently a certificate must be replaced.
    public enum State: String, Sendable {
        /// More than 30 days are left.
        case ok
        /// At most 30 days are left.
        case expiring
        /// Handshakes that need the certificate fail.
        case expired
    }

    private static let warningNanoseconds: UInt64 = 30 * 86_400 * 1_000_000_000

    /// The end of the validity period, or the last possible timestamp if it is later.
    public var time: Timestamp
    /// The place of the certificate in the files.
    public var kind: Kind
    /// The ports that use the certificate.
    public var ports: [TLSSettings.PortName]

    /// Creates the expiry of a certificate that is valid until `seconds` after 1970.
    public init(seconds: Int, kind: Kind, ports: [TLSSettings.PortName]) {
        let clamped = min(UInt64(clamping: seconds), UInt64.max / 1_000_000_000)
        time = Timestamp(rawValue: clamped * 1_000_000_000)
        self.kind = kind
        self.ports = ports
    }

    /// Reads the form that ``encode(into:)`` writes.
    public init(from reader: inout ByteReader) throws(CodecError) {
        time = try reader.identifier()
        let code = Int(try reader.integer(UInt8.self))
        guard code < Kind.allCases.count else { throw .invalid(field: "kind", value: UInt64(code)) }
        kind = Kind.allCases[code]
        let bits = try reader.integer(UInt8.self)
        ports = TLSSettings.PortName.allCases.enumerated()
            .filter { bits & (1 << $0.offset) != 0 }.map(\.element)
    }

    /// Appends ten bytes.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(time.rawValue)
        bytes.append(UInt8(Kind.allCases.firstIndex(of: kind) ?? 0))
        var bits: UInt8 = 0
        for (offset, port) in TLSSettings.PortName.allCases.enumerated() where ports.contains(port)
        {
            bits |= 1 << offset
        }
        bytes.append(bits)
    }

    /// The certificate's state at a time.
    public func state(at now: Timestamp) -> State {
        guard now.rawValue < time.rawValue else { return .expired }
        return time.rawValue - now.rawValue <= Self.warningNanoseconds ? .expiring : .ok
    }
}
