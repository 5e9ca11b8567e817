/// The reason why a certificate or a key cannot be read, used or issued.
public struct CertificateProblem: Error, CustomStringConvertible {
    /// One line that says what to do, and never quotes a key.
    public let description: String

    init(_ description: String) { self.description = description }
}
