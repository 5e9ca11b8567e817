import Synchronization

/// A point in Wiber's causal order, which holds across topics and nodes.
///
/// A message that is published after a position gets a later timestamp and a higher Lamport value.
public struct CausalPosition: Sendable, Hashable, Codable {
    /// The value of the hybrid logical clock, in nanoseconds since 1970; 0 if none is known.
    public var time: UInt64
    /// The value of the Lamport clock; 0 if none is known.
    public var lamport: UInt64

    /// Creates a position, by default one before all messages.
    public init(time: UInt64 = 0, lamport: UInt64 = 0) {
        self.time = time
        self.lamport = lamport
    }

    /// Reads the position after which a message was published.
    init(_ headers: Headers) {
        time = headers[CausalClock.timeHeader].flatMap { UInt64($0) } ?? 0
        lamport = headers[CausalClock.lamportHeader].flatMap { UInt64($0) } ?? 0
    }
}

/// The highest position that a client has seen.
final class CausalClock: Sendable {
    static let timeHeader = "Wiber-After"
    static let lamportHeader = "Wiber-Lamport"

    private let latest = Mutex(CausalPosition())

    var position: CausalPosition { latest.withLock { $0 } }

    func merge(_ other: CausalPosition) {
        latest.withLock { latest in
            latest.time = max(latest.time, other.time)
            latest.lamport = max(latest.lamport, other.lamport)
        }
    }

    /// Forgets a position that the server finds implausible, which would fail every later publish.
    func forgetIfRefused(_ error: WiberError) {
        let words = error.serverDescription?.split { !$0.isLetter && $0 != "-" } ?? []
        latest.withLock { latest in
            if words.contains(Self.timeHeader[...]) { latest.time = 0 }
            if words.contains(Self.lamportHeader[...]) { latest.lamport = 0 }
        }
    }

    /// Returns the headers with the position, or with their own values where those are higher.
    func stamp(_ headers: Headers) -> Headers {
        let (own, latest) = (CausalPosition(headers), position)
        var headers = headers
        if latest.time > own.time { headers[Self.timeHeader] = String(latest.time) }
        // Even a 0 makes Wiber add both clocks to the acknowledgement.
        headers[Self.lamportHeader] = String(max(latest.lamport, own.lamport))
        return headers
    }
}
