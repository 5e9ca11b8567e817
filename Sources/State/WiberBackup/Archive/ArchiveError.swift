public import WiberBase

/// A failure of the archive.
///
/// No case may contain a credential or a key, because clients and logs get the description.
public enum ArchiveError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The store could not do `what`; `reason` is one or more sentences, with the remedy.
    case failed(what: String, reason: String)
    /// An object does not exist.
    case missing(object: String)
    /// An object has wrong bytes.
    case damaged(object: String, reason: String)
    /// The store returned other bytes than those that were just uploaded.
    case unverified(object: String)
    /// An object is encrypted with a key that was not supplied.
    case unknownKey(ArchiveKeyID)
    /// The node has no archive.
    case notConfigured
    /// A read has not finished in time.
    case timedOut
    /// Too many reads are waiting.
    case busy

    /// The cause and the remedy, for the operator.
    public var description: String {
        switch self {
        case .failed(let what, let reason): "The archive cannot \(what): \(reason)"
        case .missing(let object):
            "The archive has no object \(object). Check that all nodes use the same archive, and"
                + " that no lifecycle rule deletes from it."
        case .damaged(let object, let reason):
            "The archive's object \(object) is corrupt (\(reason)). Restore it from a copy of the"
                + " archive."
        case .unverified(let object):
            "The archive returned wrong bytes for the new object \(object). Check the store, and"
                + " any proxy before it."
        case .unknownKey(let key):
            "The archive has an object that is encrypted with the key \(key), which is not"
                + " configured. Add that key to the key file."
        case .notConfigured:
            "This node has no archive. Add the `archive` setting to its configuration, and restart"
                + " it."
        case .timedOut: "The archive is not responding. Check that this node can reach it."
        case .busy: "Too many reads from the archive are waiting on this node. Try again later."
        }
    }
}
