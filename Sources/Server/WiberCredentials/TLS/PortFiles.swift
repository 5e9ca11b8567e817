import Glibc
import NIOSSL
import WiberAuth

/// The contents of one port's PEM files.
struct PortFiles {
    private static let bytesMax = 1 << 20

    let port: TLSSettings.Port
    /// The node's certificate, and then any intermediate authorities.
    let chain: [NIOSSLCertificate]
    let key: NIOSSLPrivateKey
    private(set) var authorities: [NIOSSLCertificate] = []

    init(_ port: TLSSettings.Port) throws(CertificateProblem) {
        self.port = port
        chain = try Self.certificates(port.certificateFile, "cert_file")
        let pem = try Self.read(port.keyFile, "key_file")
        guard !pem.isEmpty, let key = try? NIOSSLPrivateKey(bytes: pem, format: .pem) else {
            throw CertificateProblem(
                "Cannot find a private key in key_file \(port.keyFile). Use a PEM file without a"
                    + " passphrase."
            )
        }
        self.key = key
        if let path = port.authorityFile { authorities = try Self.certificates(path, "ca_file") }
        if let problem = leaf?.validityProblem {
            throw CertificateProblem(
                "The certificate in \(port.certificateFile) \(problem). Renew it, or correct this"
                    + " machine's clock."
            )
        }
    }

    /// Checks that other nodes will take the certificate for that of `own`.
    func requireIdentity(_ own: NodeIdentity) throws(CertificateProblem) {
        let subject = "The certificate in \(port.certificateFile)"
        guard let leaf, let found = NodeIdentity(among: leaf.names, cluster: own.cluster) else {
            throw CertificateProblem(
                "\(subject) is not a node certificate of the cluster '\(own.cluster)'. It needs the"
                    + " subject alternative name URI:\(own.uri), and must name no other node."
                    + " `wiber tls generate` creates such certificates."
            )
        }
        guard found == own else {
            throw CertificateProblem(
                "\(subject) belongs to node \(found.node), but this node is \(own.node). Write"
                    + " {node} for the node's ID in `cert_file` and `key_file`."
            )
        }
        guard leaf.servesBothEnds else {
            throw CertificateProblem(
                "\(subject) cannot be used between nodes. Issue it with the extended key usages"
                    + " serverAuth and clientAuth."
            )
        }
    }

    /// Reads a file, which `role` describes in errors.
    static func read(_ path: String, _ role: String) throws(CertificateProblem) -> [UInt8] {
        func failure(_ code: Int32) -> CertificateProblem {
            CertificateProblem(
                "Cannot read \(role) \(path): \(String(cString: strerror(code))). Check the path"
                    + " and the file's permissions."
            )
        }
        guard let file = fopen(path, "re") else { throw failure(errno) }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: bytesMax + 1)
        let count = Int(fread(&bytes, 1, bytesMax + 1, file))
        guard ferror(file) == 0 else { throw failure(errno) }
        guard count <= bytesMax else { throw failure(EFBIG) }
        return Array(bytes[..<count])
    }

    private var leaf: CertificateFacts? { chain.first.flatMap { CertificateFacts($0) } }

    static func certificates(
        _ path: String,
        _ role: String
    ) throws(CertificateProblem) -> [NIOSSLCertificate] {
        let pem = try read(path, role)
        guard !pem.isEmpty, let certificates = try? NIOSSLCertificate.fromPEMBytes(pem) else {
            throw CertificateProblem(
                "Cannot find a valid certificate in \(role) \(path). Use a complete PEM file."
            )
        }
        return certificates
    }
}
