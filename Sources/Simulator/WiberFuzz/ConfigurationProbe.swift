import Foundation
import WiberAuth
import WiberBase
import WiberConfig
import WiberShardContext

/// Reads any bytes as a cluster's YAML file, and as a file of nats-server.
///
/// 1. Nothing traps.
///
/// 2. An accepted file has distinct users, and all paths that its TLS settings need.
///
/// 3. An accepted file whose first key is `authorization` requires authentication.
enum ConfigurationProbe {
    static func check(_ bytes: UnsafeRawBufferPointer) {
        let text = String(decoding: bytes, as: UTF8.self)
        let results = [
            try? ClusterConfiguration.parse(Data(bytes), path: "file"),
            try? NATSServerOptions(text: text, path: "file").configuration(),
        ]
        for case let cluster? in results {
            check(cluster)
            guard text.prefix(while: { !" :=\t\n".contains($0) }) == "authorization" else {
                continue
            }
            invariant(cluster.access.protectsData, "authorization is never ignored")
        }
    }

    private static func check(_ cluster: ClusterConfiguration) {
        _ = (cluster.peerRefusal(environment: [:]), cluster.exposureWarnings)
        for user in cluster.access.users {
            invariant(cluster.access[user.name] == user, "a name finds its user")
        }
        let tls = try? cluster.node(cluster.nodes[0].name).tls
        invariant(tls != nil, "a listed node has a configuration")
        invariant(tls?.peers?.requiresCertificate != false, "peers verify each other")
        for case let port? in [tls?.clients, tls?.http, tls?.peers] {
            invariant(!port.certificateFile.isEmpty && !port.keyFile.isEmpty, "a port has a key")
            invariant(!port.requiresCertificate || port.authorityFile != nil, "verify has a CA")
        }
    }
}
