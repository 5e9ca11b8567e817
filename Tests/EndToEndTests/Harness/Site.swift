import Glibc

/// A node's IP address, and the network namespaces of the node and its clients.
///
/// A namespace of `nil` means that of the test process.
struct Site: Sendable {
    static let loopback = Site(address: "127.0.0.1", namespace: nil, clients: nil)

    let address: String
    /// The file that names the node's network namespace.
    let namespace: String?
    /// The file that names the namespace of the node's clients.
    let clients: String?

    /// The command prefix that executes a program in the node's namespace.
    var launcher: [String] {
        namespace.map { ["/usr/bin/nsenter", "--net=\($0)", "--"] } ?? []
    }

    /// Runs `body` in the clients' namespace.
    ///
    /// A socket stays in the namespace in which it was created.
    func inside<Result>(_ body: () -> Result) throws -> Result {
        guard let clients else { return body() }
        let own = try Self.openNamespace("/proc/thread-self/ns/net")
        defer { close(own) }
        let other = try Self.openNamespace(clients)
        defer { close(other) }
        try Self.enter(other)
        let result = body()
        try Self.enter(own)
        return result
    }

    private static func openNamespace(_ path: String) throws -> Int32 {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError(call: "open \(path)") }
        return descriptor
    }

    private typealias SetNamespace = @convention(c) (Int32, Int32) -> Int32

    /// Moves the calling thread to a network namespace.
    ///
    /// Swift's Glibc module does not expose `setns`.
    private static func enter(_ descriptor: Int32) throws {
        guard let symbol = dlsym(dlopen(nil, RTLD_NOW), "setns") else {
            throw SystemError(call: "find setns", number: ENOSYS)
        }
        // SAFETY: `SetNamespace` matches the prototype in sched.h.
        let setNamespace = unsafeBitCast(symbol, to: SetNamespace.self)
        let networkOnly: Int32 = 0x4000_0000
        guard setNamespace(descriptor, networkOnly) == 0 else {
            throw SystemError(call: "setns")
        }
    }
}

/// The address and port to which clients connect.
struct Endpoint: Sendable {
    let site: Site
    let port: Int
}
