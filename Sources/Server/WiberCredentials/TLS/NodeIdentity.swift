import Foundation
import WiberAuth
import WiberBase

/// The name that makes a certificate a node's certificate.
public struct NodeIdentity: Equatable, Sendable {
    /// The cluster's name.
    public let cluster: String
    /// The node's `id`.
    public let node: String

    /// Creates an identity.
    public init(cluster: String, node: String) {
        self.cluster = cluster
        self.node = node
    }

    /// Finds the node of `cluster` among a certificate's names, and fails unless there is just one.
    init?(among names: [CertificateName], cluster: String) {
        let prefix = NodeIdentity(cluster: cluster, node: "").uri
        let nodes = names.compactMap { name -> String? in
            guard case .uri(let uri) = name, uri.starts(with: prefix) else { return nil }
            return String(decoding: uri.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
        }
        guard nodes.count == 1, let node = nodes.first, !node.isEmpty,
            Self.escaped(node).utf8.elementsEqual(node.utf8)
        else { return nil }
        self.init(cluster: cluster, node: node)
    }

    /// The subject alternative name, as in `wiber://cluster/shop/node/n1`.
    public var uri: String { "wiber://cluster/\(Self.escaped(cluster))/node/\(node)" }

    /// Percent-encodes all but the unreserved characters of RFC 3986.
    private static func escaped(_ text: String) -> String {
        text.utf8.map { byte in
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", "-", ".", "_", "~": String(Unicode.Scalar(byte))
            default: String(format: "%%%02X", byte)
            }
        }.joined()
    }
}
