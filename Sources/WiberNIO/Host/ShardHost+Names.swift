import Dispatch
import Glibc
import NIOCore

/// The addresses of a host, in the order in which to try them.
typealias LookUp = Result<[SocketAddress], LookUpFailure>

/// Why a host has no address.
struct LookUpFailure: Error {
    var reason: String
}

/// Names of other nodes, each looked up in a thread of its own.
///
/// NIO looks up all names of a loop one after the other: one that hangs, as that of a machine which is
/// gone can do for half a minute, would keep this node from dialling any other.
extension ShardHost {
    /// The most threads that look for one host.
    private static let lookUpsMax = 16

    /// Finds a host's addresses; `done` is called on the loop.
    ///
    /// Each call asks anew: one that hangs may have begun while the name was gone.
    func lookUp(_ host: String, _ port: Int, _ done: @escaping @Sendable (LookUp) -> Void) {
        if let address = try? SocketAddress(ipAddress: host, port: port) {
            return done(.success([address]))
        }
        let name = "\(host):\(port)"
        let count = lookUps[name] ?? 0
        guard count < Self.lookUpsMax else {
            return lateLookUps[name, default: []].append(done)
        }
        lookUps[name] = count + 1
        DispatchQueue(label: "wiber.name").async {
            let found = Self.addresses(of: host, port)
            self.loop.execute {
                let left = (self.lookUps[name] ?? 1) - 1
                self.lookUps[name] = left > 0 ? left : nil
                done(found)
                for done in self.lateLookUps.removeValue(forKey: name) ?? [] { done(found) }
            }
        }
    }

    private static func addresses(of host: String, _ port: Int) -> LookUp {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, "\(port)", &hints, &list)
        defer { if let list { freeaddrinfo(list) } }
        var found: [SocketAddress] = []
        var place = list
        while let info = place?.pointee {
            if let address = address(info) { found.append(address) }
            place = info.ai_next
        }
        guard code == 0, !found.isEmpty else {
            let why = code == 0 ? "" : ": " + String(cString: gai_strerror(code))
            return .failure(LookUpFailure(reason: "cannot resolve \(host)" + why))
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
