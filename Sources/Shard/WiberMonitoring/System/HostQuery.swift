/// A `$SYS` request that needs the host, which must answer it exactly once
/// (docs/design/accounts.md#system-requests).
public struct HostQuery: Sendable {
    /// The work that the host must do.
    public enum Kind: Sendable {
        /// Produce `/varz`.
        case varz
        /// Produce the `statsz` object.
        case statsz
        /// Run the check of `/healthz`.
        case healthz
        /// Produce `/jsz`.
        case jsz
        /// Produce one element of `account_details` in `/jsz`.
        case accountJsz
        /// Read the configuration file again.
        case reload
    }

    /// The number that the answer must carry.
    public let token: UInt64
    /// The work that the host must do.
    public let kind: Kind
    /// The options, as the query parameters of the equivalent HTTP page.
    public let parameters: [(name: String, value: String)]
}

/// The outcome of a `$SYS` request.
public enum SystemAnswer: Sendable {
    /// The JSON of a report.
    case data([UInt8])
    /// The request has succeeded, and has no report.
    case done
    /// The request has failed; the code is an HTTP status.
    case failure(code: Int, String)
    /// The request is for another node, so this one sends no reply.
    case silence
}
