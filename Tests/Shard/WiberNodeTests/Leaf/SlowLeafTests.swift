import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Leaf node connections that are slow")
struct SlowLeafTests {
    @Test(arguments: [false, true])
    func `a silent leaf stays connected only while it takes output`(takesOutput: Bool) {
        let lab = LeafLab().started()
        let leaf = lab.leaf("edge")
        guard case .node(_, _, let connection)? = leaf.link?.ends[1] else {
            Issue.record("The leaf has no connection.")
            return
        }
        lab.harness.handle(0, .writable(connection, false))
        for _ in 0..<60 {
            if takesOutput { lab.harness.handle(0, .sendProgressed(connection)) }
            lab.harness.run(for: .seconds(2))
        }
        #expect(lab.hasLogged("leaf node connection closed") != takesOutput)
    }

    @Test(arguments: [ClientPort.leaf, .mqtt])
    func `late credentials do not lead into the account of the guest`(port: ClientPort) {
        let harness = NodeHarness.tenantsWithAllPorts { _ in }
        let users = [User(name: "guest", proof: .none)]
        harness.handle(0, .accessReloaded(AccessPolicy(users: users, anonymousUser: "guest")))
        let silent = harness.connect(to: 0, port: port)
        harness.run(for: .seconds(4))
        #expect(silent.isClosed)
    }

    @Test func `a leaf whose PINGs wait behind its data gets a PONG`() {
        let lab = LeafLab().started()
        let leaf = lab.leaf("edge")
        let payload = String(repeating: "x", count: 2_000)
        for _ in 0..<50 {
            lab.harness.say(leaf, "LMSG a 2000\r\n\(payload)")
            lab.harness.run(for: .seconds(1))
        }
        #expect(leaf.replies.contains("PONG"))
    }
}
