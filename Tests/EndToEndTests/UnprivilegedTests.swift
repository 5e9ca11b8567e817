import Glibc
import Testing

extension EndToEnd {
    @Suite("Nodes without privileges")
    struct UnprivilegedTests {
        @Test func `a cluster forms and stores messages without any capability`() throws {
            let cluster = try Cluster(nodes: 3)
            // An ordinary user has no capabilities to drop.
            for node in cluster.nodes where geteuid() == 0 {
                node.launcher = ["/usr/bin/setpriv", "--bounding-set=-all", "--inh-caps=-all"]
            }
            try cluster.startAll()
            try cluster.nodes[0].client().store("notes", "hello")
            #expect(try cluster.nodes[1].client().history("notes", from: 1).count >= 1)
        }
    }
}
