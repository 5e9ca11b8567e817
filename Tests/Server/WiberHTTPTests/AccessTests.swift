import Testing
import WiberAuth
import WiberBase
import WiberManagementAPI

@testable import WiberHTTP

@Suite("Sessions, nonces and tickets")
struct AccessTests {
    private let now = ContinuousClock.now

    @Test func `an unlisted route needs an admin, and is audited`() {
        #expect(MatchedRoute("GET /api/new").access.role == .admin)
        #expect(MatchedRoute("GET /api/new").access.isAudited)
        #expect(MatchedRoute("GET /api/new").access.scope == .cluster)
    }

    @Test func `a session expires, and only its own user can displace it`() {
        let users = ["alice", "bob"].map { User(name: $0, proof: .none, role: .reader) }
        let (sessions, policy) = (Sessions(), AccessPolicy(users: users))
        let ids = users.map { sessions.open(for: $0, at: now) }
        for _ in 0..<Sessions.perUserMax { _ = sessions.open(for: users[1], at: now + .seconds(1)) }
        #expect(ids.map { sessions.user(of: $0, in: policy, at: now) } == [users[0], nil])
        #expect(sessions.user(of: ids[0], in: policy, at: now + Sessions.lifetime) == nil)
    }

    @Test func `a nonce is valid once, for a minute, on the node that issued it`() {
        let nonces = Nonces()
        let nonce = nonces.make(at: now)
        for forged in ["", "..", "9" + nonce, nonce + ".", Nonces().make(at: now)] {
            #expect(!nonces.redeem(forged, in: .global, at: now))
        }
        #expect(nonces.redeem(nonce, in: .global, at: now))
        #expect(!nonces.redeem(nonce, in: .system, at: now + .seconds(59)))
        #expect(!nonces.redeem(nonces.make(at: now), in: .global, at: now + .seconds(60)))
    }

    @Test func `the logins of one account do not use up the nonces of another`() {
        let nonces = Nonces()
        let count = (0...Nonces.loginsMax).count { _ in
            nonces.redeem(nonces.make(at: now), in: .system, at: now)
        }
        #expect(count == Nonces.loginsMax)
        #expect(nonces.redeem(nonces.make(at: now), in: .global, at: now))
    }

    @Test func `a ticket is valid for one receiver and a few minutes`() async {
        let sender = NodeTickets(node: "n1") { _ in nil }
        let receiver = NodeTickets(node: "n2") { $0 == "n1" ? sender.digests(for: "n2") : nil }
        #expect(await receiver.accepts(sender.ticket(for: "n2")))
        for forged in [
            sender.ticket(for: "n3"), sender.ticket(for: "n2", at: now - .seconds(120)),
            "wiber-node.\(sender.digests(for: "n2")[1]).n1", "wiber-node.", "wiber-node.0.n9",
        ] {
            #expect(await !receiver.accepts(forged))
        }
    }
}
