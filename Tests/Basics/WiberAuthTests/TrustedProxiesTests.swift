import Testing
import WiberAuth

@Suite("Trusted proxies and their networks")
struct TrustedProxiesTests {
    private func client(behind peer: String, _ values: String...) -> String? {
        var proxies = TrustedProxies()
        proxies.networks = ["10.0.0.0/9", "fd00::/8"].compactMap { IPNetwork(cidr: $0.utf8) }
        return proxies.client(behind: peer, forwardedFor: values.map { Array($0.utf8)[...] })
    }

    @Test(arguments: ["10.0.0.1", "10.127.0.1:80", "[::ffff:10.0.0.1]:80", "[fd12::1]:80"])
    func `a trusted proxy states the client`(peer: String) {
        #expect(client(behind: peer, "192.0.2.1") == "192.0.2.1")
        #expect(client(behind: peer) == nil)
    }

    @Test(arguments: ["10.128.0.1:80", "[fc00::1]:80", "[a00::1]:80", "unknown", ""])
    func `any other peer is the client itself`(peer: String) {
        #expect(client(behind: peer, "192.0.2.1") == nil)
    }

    @Test func `a client cannot forge its address`() {
        #expect(client(behind: "10.0.0.1", "1.1.1.1, 192.0.2.1,10.0.0.2") == "192.0.2.1")
        #expect(client(behind: "10.0.0.1", "1.1.1.1, 10.0.0.2", "192.0.2.1") == "192.0.2.1")
        #expect(client(behind: "10.0.0.1", "1.1.1.1, unknown") == nil)
        #expect(client(behind: "10.0.0.1", "1.1.1.1, unknown, 10.0.0.2") == "10.0.0.2")
    }

    @Test func `a port is no part of the address`() {
        #expect(client(behind: "10.0.0.1", "192.0.2.1:5") == "192.0.2.1")
        #expect(client(behind: "10.0.0.1", "[2001:db8::1]:5") == "2001:db8::1")
        #expect(client(behind: "10.0.0.1", "2001:db8::1") == "2001:db8::1")
    }

    @Test(arguments: [
        ("::", "0:0:0:0:0:0:0:0"), ("1::", "1:0:0:0:0:0:0:0"), ("A::00b", "a:0:0:0:0:0:0:b"),
        ("1::1.2.3.4", "1::102:304"), ("::ffff:102:304", "1.2.3.4"),
    ])
    func `the forms of an address are equal`(one: String, other: String) throws {
        let address = try #require(IPNetwork(address: one.utf8))
        #expect(address == IPNetwork(address: other.utf8))
    }

    @Test(arguments: [
        "", "1.2.3", "1.2.3.4.5", "1.2.3.256", "1.2.3.-4", "1.2.3.04", "1..3.4", ":", ":::",
        "1::2::3", "::12345", "::-1", "::g", "1.2.3.4::", "::1.2.3.4:5", "1:2:3:4::5:6:7:8",
        "1.2.3.4/", "1.2.3.4/33", "1.2.3.4/-1", "::/129", "::/1/1",
    ])
    func `malformed text is no network`(text: String) {
        #expect(IPNetwork(address: text.utf8) == nil)
        #expect(IPNetwork(cidr: text.utf8) == nil)
    }
}
