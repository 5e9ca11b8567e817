import Crypto
import Glibc
import SwiftASN1
import X509

/// The files `<stem>.key` and `<stem>.pem` of one certificate holder.
struct KeyPairFiles {
    let certificatePath: String
    let key: Certificate.PrivateKey
    /// The certificate that existed before, which matches the key.
    let certificate: Certificate?

    /// Reads the files, and creates the key if neither exists.
    init(_ stem: String) throws {
        let keyPath = stem + ".key"
        certificatePath = stem + ".pem"
        certificate = try Self.read(certificatePath) { try Certificate(pemEncoded: $0) }
        let existing = try Self.read(keyPath) { try Certificate.PrivateKey(pemEncoded: $0) }
        if let certificate, certificate.publicKey != existing?.publicKey {
            throw CertificateProblem(
                "\(keyPath) is missing or does not match \(certificatePath). Restore the key, or"
                    + " remove both files."
            )
        }
        key = existing ?? Certificate.PrivateKey(P256.Signing.PrivateKey())
        if existing == nil { try Self.create(keyPath, key.serializeAsPEM(), mode: 0o600) }
    }

    /// Replaces the certificate atomically, because a running node may reload it.
    func write(_ certificate: Certificate) throws {
        let temporary = certificatePath + ".new"
        unlink(temporary)
        try Self.create(temporary, certificate.serializeAsPEM(), mode: 0o644)
        guard rename(temporary, certificatePath) == 0 else { throw Self.failure(certificatePath) }
    }

    private static func read<Value>(
        _ path: String,
        parse: (String) throws -> Value
    ) throws -> Value? {
        guard access(path, F_OK) == 0 else { return nil }
        let text = String(decoding: try PortFiles.read(path, "the file"), as: UTF8.self)
        // The parser's error could quote a key.
        guard let value = try? parse(text) else {
            throw CertificateProblem(
                "Cannot parse \(path). It must hold one PEM block without a passphrase."
            )
        }
        return value
    }

    private static func create(_ path: String, _ pem: PEMDocument, mode: mode_t) throws {
        let file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard file >= 0 else { throw failure(path) }
        defer { close(file) }
        let bytes = Array((pem.pemString + "\n").utf8)
        errno = ENOSPC  // A short write sets no error code.
        guard Glibc.write(file, bytes, bytes.count) == bytes.count, fsync(file) == 0 else {
            defer { unlink(path) }
            throw failure(path)
        }
    }

    private static func failure(_ path: String) -> CertificateProblem {
        let reason = String(cString: strerror(errno))
        return CertificateProblem("Cannot write \(path): \(reason). Use another `--out`.")
    }
}
