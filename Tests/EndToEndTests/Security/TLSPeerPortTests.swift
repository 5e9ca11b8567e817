import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("TLS between nodes")
    struct TLSPeerPortTests {
        @Test func `nodes replicate while strangers fill the peer port`() throws {
            let tls = try TLSFixture(nodes: 2)
            try tls.configure(
                clients: "allow_non_tls: true",
                more: "topics: [{ name: notes, replicas: 2 }]"
            )
            try tls.node.start()
            try obtain("the port", within: .seconds(60)) { try Socket(port: tls.node.rpcPort) }
            let crowd = try tls.launch(
                Python.script("wibertests.security.tls_ports") + ["crowd", "\(tls.node.rpcPort)"]
            )
            defer { _ = try? crowd.end(SIGKILL) }
            try tls.awaitLog("too many connections to the peer port")
            try tls.cluster.nodes[1].start()
            for node in tls.cluster.nodes { try node.waitUntilReady(within: .seconds(60)) }
            try crowd.end(SIGKILL)
            let publish = "PUB notes " + String(repeating: "x", count: 600_000)
            for node in tls.cluster.nodes {
                try eventually("a publish", within: .seconds(60)) {
                    try node.client().request(publish).hasPrefix("OK")
                }
            }
        }

        @Test func `GHSA-38x3: the peer port admits only nodes of this cluster`() throws {
            let tls = try TLSFixture(hasInvalidCertificates: true)
            let port = tls.node.rpcPort
            try tls.copy("certs", to: "other")
            let other = try tls.text("cluster.yaml").replacing(
                "cluster: test",
                with: "cluster: test/node/n1"
            )
            try Data(other.utf8).write(to: tls.cluster.configuration)
            try tls.generate("--out", "other", "--renew")
            for (holder, count) in [("certs/alice", 1), ("other/n1", 2)] {
                // A node logs each reason only once in ten seconds.
                try tls.start(more: "authorization: { no_auth_user: a, users: [{ user: a }] }")
                try tls.check("no_node", holder, port: port)
                try eventually("a refusal of \(holder)") {
                    tls.node.log.ranges(of: "names no node of this cluster").count == count
                }
            }
            try tls.check("no_node", port: port)
            try tls.awaitLog("has sent no certificate")
            try tls.check("no_node", "foreign/n1", port: port)
            try tls.awaitLog("unknown authority")
            try tls.check("no_node", "expired/n1", port: port)
            try tls.awaitLog("certificate expired at")
        }

        @Test func `a node sends nothing to an impostor, and logs the reason`() throws {
            let tls = try TLSFixture(nodes: 2, hasInvalidCertificates: true)
            try tls.node.start()
            let reasons = [
                ("certs/n1", "is for node n1, not n2"), ("foreign/n2", "unknown authority"),
                ("expired/n2", "certificate expired at"), ("", "it may not use TLS"),
            ]
            for (holder, reason) in reasons {
                try tls.check("impostor", holder, port: tls.cluster.nodes[1].rpcPort)
                try tls.awaitLog(reason)
            }
            try tls.cluster.configure("")
            try tls.cluster.nodes[1].start()
            try tls.awaitLog("the other side does not use TLS")
        }
    }
}
