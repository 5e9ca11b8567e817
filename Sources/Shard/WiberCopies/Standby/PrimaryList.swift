import WiberBase
import WiberJetStream
import WiberPeerProtocol

/// The primary's topics and the versions of their outlines, as of its last list
/// (docs/design/copies.md#link-health).
struct PrimaryList {
    private(set) var names: [ByteString] = []
    /// The versions, which are 0 or missing where the primary does not know them.
    private(set) var versions: [ByteString: UInt64] = [:]
    /// Whether the primary has said that nothing has changed since the list before.
    private(set) var isUnchanged = false
    /// Whether further pages must be asked for.
    private(set) var isPartial = false
    private var cursor: UInt64 = 0
    /// The memory for the names, and for their entries in the ledger.
    private var leases: [StandbyMemory.Lease] = []

    /// The request for the next page, or for the changes.
    var query: StreamListRequest {
        var query = StreamListRequest()
        query.listsHidden = true
        query.wantsVersions = true
        if isPartial { query.after = names.last ?? "" } else { query.cursor = cursor }
        return query
    }

    /// Forgets a list on which the next one cannot build.
    mutating func beginRound() { if isPartial || cursor == 0 { self = PrimaryList() } }

    /// Takes the response to ``query``.
    mutating func add(_ page: StreamNames, _ lease: StandbyMemory.Lease) throws(PrimaryFailure) {
        guard !page.isChanges else { return try apply(page) }
        if !isPartial {
            self = PrimaryList()
            // The cursor of a later page would hide the changes to the earlier ones.
            cursor = page.cursor
        }
        names += page.names
        for (name, version) in zip(page.names, page.versions) { versions[name] = version }
        leases.append(lease)
        isPartial = !page.names.isEmpty && page.names.count < page.total
    }

    private mutating func apply(_ changes: StreamNames) throws(PrimaryFailure) {
        guard query.cursor != 0, changes.names.count == changes.versions.count,
            changes.names.allSatisfy({ versions[$0] != nil })
        else {
            self = PrimaryList()
            throw PrimaryFailure(.denied, "The primary lists changes to unknown topics.")
        }
        for (name, version) in zip(changes.names, changes.versions) { versions[name] = version }
        cursor = changes.cursor
        isUnchanged = changes.names.isEmpty
    }
}
