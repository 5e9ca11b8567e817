import Dispatch
import Glibc
import NIOCore
import NIOPosix
import Testing

@testable import WiberNIO

@Suite("Slow name servers and links")
struct NameResolverTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.any()

    private func resolve(_ resolver: NameResolver) async -> String? {
        await withCheckedContinuation { continuation in
            loop.execute {
                resolver.resolve("n2.test") {
                    continuation.resume(returning: (try? $0.get())?.first?.ipAddress)
                }
            }
        }
    }

    @Test(.timeLimit(.minutes(1)))
    func `an answer that comes too late for one dial serves the next ones`() async throws {
        let address = try SocketAddress(ipAddress: "10.0.0.2", port: 0)
        let gate = DispatchSemaphore(value: 0)
        let resolver = NameResolver(loop: loop, firstWait: .milliseconds(10)) { _ in
            gate.wait()
            return .success([address])
        }
        #expect(await resolve(resolver) == nil)
        gate.signal()
        while await resolve(resolver) == nil { try Task.checkCancellation() }
        // This lookup hangs, so the last known address is used.
        #expect(await resolve(resolver) == "10.0.0.2")
        for _ in 0..<16 { gate.signal() }
    }

    @Test func `the connect timeout follows a slow link, and is short again after a timeout`()
        async throws
    {
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 1)
        let timeouts = ConnectTimeouts(loop: loop)
        let limits = try await loop.submit { () -> [TimeAmount] in
            var limits = [timeouts.limit(for: address)]
            timeouts.connected(to: address, after: .seconds(2))
            timeouts.timedOut(address, after: .seconds(1))
            limits.append(timeouts.limit(for: address))
            timeouts.timedOut(address, after: .seconds(4))
            return limits + [timeouts.limit(for: address)]
        }.get()
        #expect(limits == [.seconds(1), .seconds(4), .seconds(1)])
    }
}
