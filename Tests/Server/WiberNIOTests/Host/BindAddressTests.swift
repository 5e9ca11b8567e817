import Glibc
import Testing

@testable import WiberNIO

@Suite("The address on which a node listens")
struct BindAddressTests {
    @Test(arguments: [["beta", "gamma"], ["10.0.0.2"], ["127.0.0.2"]])
    func `a host name that resolves to loopback is a problem`(peers: [String]) throws {
        let problem = try #require(
            BindAddress(name: "alpha", ip: "127.0.1.1").problem(forPeers: peers)
        )
        #expect(problem.contains("127.0.1.1, because alpha resolves to it"))
        #expect(problem.contains("`listen`"))
    }

    @Test func `loopback is no problem if all nodes are on this machine`() {
        #expect(BindAddress(name: "alpha", ip: "127.0.1.1").problem(forPeers: ["alpha"]) == nil)
        #expect(BindAddress(name: "alpha", ip: "127.0.1.1").problem(forPeers: []) == nil)
        let local = BindAddress(resolving: "127.0.0.1")
        #expect(local.problem(forPeers: ["localhost", "127.0.0.2", "::1"]) == nil)
    }

    @Test func `a network address is no problem`() {
        #expect(BindAddress(name: "alpha", ip: "10.0.0.1").problem(forPeers: ["beta"]) == nil)
        #expect(BindAddress(resolving: "0.0.0.0").problem(forPeers: ["beta"]) == nil)
    }
}
