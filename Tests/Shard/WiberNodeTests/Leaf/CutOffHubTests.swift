import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("A node of a hub that cannot serve")
struct CutOffHubTests {
    @Test func `a node says that it is cut off, and the others name it`() {
        let lab = LeafLab(nodes: 3).started()
        let client = lab.harness.connect(to: 0)
        lab.harness.say(client, #"CONNECT {"verbose":false,"protocol":1}"# + "\r\nPING")
        let listeners = [client, lab.leaf("edge")]
        func toldCount() -> Int {
            listeners.count { $0.notices.last?.contains("wiber_cut_off") == true }
        }
        lab.harness.isolate(0)
        lab.harness.run(for: .seconds(3))
        #expect(toldCount() == 0)
        #expect(lab.harness.run(within: .seconds(5)) { toldCount() == 2 })
        let info = lab.leaf("other", at: 1).notices.first ?? ""
        let id = lab.harness.machines[0].core?.shard.serverID ?? ""
        #expect(info.contains(#""wiber_lost":["\#(id)"]"#) && !info.contains("wiber_cut_off"))
        lab.harness.heal()
        #expect(lab.harness.run { toldCount() == 0 })
    }

    @Test(arguments: [false, true])
    func `a leaf moves only to a healthy node that has lost the old one`(isFrozen: Bool) throws {
        let lab = LeafLab { $0.leaves?.remotes = [LeafLab.remote] }
        lab.hubAnswer = #","wiber_version":"1","cluster":"east","server_id":"A""#
        let old = try #require(lab.started().hubs.first)
        func offer(_ fields: String, for seconds: Int) {
            lab.hubInfo = #"{"client_id":1,"info_on_connect":true\#(fields)}"#
            for _ in 0..<seconds where !old.isClosed {
                if !isFrozen {
                    lab.harness.send(old, Array((#"INFO {"wiber_cut_off":true}"# + "\r\n").utf8))
                }
                lab.harness.run(for: .seconds(1))
            }
        }
        offer("", for: 6)
        offer(#","wiber_lost":["A"],"wiber_cut_off":true"#, for: 6)
        #expect(lab.dials.count > 2 && !old.isClosed)
        offer(#","wiber_lost":["A"]"#, for: 20)
        lab.harness.run(for: .seconds(2))
        #expect(old.isClosed && lab.hasLogged("moves to another"))
        #expect(lab.hubs.count { !$0.isClosed } == 1)
    }
}
