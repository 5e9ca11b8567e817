import Dispatch
import Glibc
import NIOCore

/// The addresses of a host, in the order in which to try them.
typealias LookUp = Result<[SocketAddress], LookUpFailure>

/// Why a host has no address.
struct LookUpFailure: Error {
    var reason: String
    /// Whether a name server said that the name does not exist.
    var isFinal = false
}

// SAFETY: the variables are accessed only on `loop`. The threads use only `query`.
/// Resolves the names of other nodes, and keeps each answer however late it comes.
///
/// Each lookup has its own thread. NIO resolves the names of a loop one at a time, so one hung
/// lookup would keep this node from dialing any other.
final class NameResolver: @unchecked Sendable {
    private struct Name {
        var known: [SocketAddress]?
        var running = 0
        var lastStarted = NIODeadline.distantPast
        var waiters: [UInt64: @Sendable (LookUp) -> Void] = [:]
    }

    /// The maximum number of concurrent lookups of one host.
    private static let lookUpsMax = 16
    private static let namesMax = 256
    /// A known host is dialed at its last address if the new answer takes longer than this.
    private static let refreshWait = TimeAmount.milliseconds(100)

    private let loop: any EventLoop
    private let firstWait: TimeAmount
    private let query: @Sendable (String) -> LookUp
    private var names: [String: Name] = [:]
    private var nextWaiter: UInt64 = 0

    /// A caller waits up to `firstWait` for a host that has no known address.
    init(
        loop: any EventLoop,
        firstWait: TimeAmount = .seconds(3),
        query: @escaping @Sendable (String) -> LookUp = { NameResolver.askSystem($0) }
    ) {
        self.loop = loop
        self.firstWait = firstWait
        self.query = query
    }

    /// Finds a host's addresses, with port 0, and calls `done` once on the loop.
    func resolve(_ host: String, _ done: @escaping @Sendable (LookUp) -> Void) {
        if let address = try? SocketAddress(ipAddress: host, port: 0) {
            return done(.success([address]))
        }
        if names.count >= Self.namesMax { names = names.filter { $0.value.running > 0 } }
        var name = names[host] ?? Name()
        // A lookup that hangs may have begun while the name did not exist, so another one starts.
        let isStale = name.lastStarted + .seconds(1) <= loop.now && name.running < Self.lookUpsMax
        if name.running == 0 || isStale {
            name.running += 1
            name.lastStarted = loop.now
            DispatchQueue(label: "wiber.name").async {
                let found = self.query(host)
                self.loop.execute { self.finish(host, found) }
            }
        }
        let waiter = nextWaiter
        nextWaiter += 1
        name.waiters[waiter] = done
        names[host] = name
        loop.scheduleTask(in: name.known == nil ? firstWait : Self.refreshWait) {
            guard let done = self.names[host]?.waiters.removeValue(forKey: waiter) else { return }
            let failure = LookUpFailure(reason: "the DNS lookup of \(host) is still running")
            done(self.names[host]?.known.map { .success($0) } ?? .failure(failure))
        }
    }

    private func finish(_ host: String, _ found: LookUp) {
        guard var name = names[host] else { return }
        switch found {
        case .success(let addresses): name.known = addresses
        case .failure(let failure): if failure.isFinal { name.known = nil }
        }
        let waiters = name.waiters.values
        name.waiters = [:]
        name.running -= 1
        names[host] = name
        for done in waiters { done(name.known.map { .success($0) } ?? found) }
    }

    static func askSystem(_ host: String) -> LookUp {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, nil, &hints, &list)
        defer { if let list { freeaddrinfo(list) } }
        var found: [SocketAddress] = []
        var cursor = list
        while let info = cursor?.pointee {
            if let address = address(info) { found.append(address) }
            cursor = info.ai_next
        }
        guard code == 0, !found.isEmpty else {
            let why = code == 0 ? "" : ": " + String(cString: gai_strerror(code))
            return .failure(
                LookUpFailure(reason: "cannot resolve \(host)" + why, isFinal: code == EAI_NONAME)
            )
        }
        return .success(found)
    }

    private static func address(_ info: addrinfo) -> SocketAddress? {
        guard let address = info.ai_addr else { return nil }
        let bytes = UnsafeRawPointer(address)
        return switch info.ai_family {
        case AF_INET: SocketAddress(bytes.loadUnaligned(as: sockaddr_in.self))
        case AF_INET6: SocketAddress(bytes.loadUnaligned(as: sockaddr_in6.self))
        default: nil
        }
    }
}
