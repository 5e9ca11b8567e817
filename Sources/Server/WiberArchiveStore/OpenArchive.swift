import Foundation
package import WiberBackup
package import WiberBase
package import WiberConfig

/// An archive that is ready for requests.
package struct OpenArchive: Sendable {
    /// The store, which encrypts and decrypts each object whose path ends in a key's suffix.
    package let store: any ArchiveStore
    /// The key for new objects, or `plain`.
    package let key: ArchiveKeyID
}

extension ArchiveLocation {
    /// Checks the options and reads the files that they name, without contacting the store.
    ///
    /// - Parameter environment: The variables of the AWS tools, for the options that are `nil`.
    /// - Returns: The store and its key.
    /// - Throws: `ArchiveSetupError`
    package func open(
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws -> OpenArchive {
        let keys = try keyFile.map { try ArchiveKeys(file: $0) } ?? ArchiveKeys()
        let store: any ArchiveStore
        switch place {
        case .directory(let path): store = DirectoryArchive(path)
        case .bucket(let bucket, let prefix):
            let environment = environment.filter { !$0.value.isEmpty }
            let address = try S3Address(bucket: bucket, self, environment)
            let transport = try HTTPTransport(caFile: caFile ?? environment["AWS_CA_BUNDLE"])
            let credentials = try CredentialChain(
                file: credentialsFile,
                environment: environment,
                region: address.region,
                transport: transport
            )
            let client = S3Client(address: address, credentials: credentials, transport: transport)
            store = S3Archive(
                client: client,
                prefix: prefix,
                creationHeaders: try encryptionHeaders
            )
        }
        return OpenArchive(store: EncryptedArchive(store: store, keys: keys), key: keys.current)
    }
}
