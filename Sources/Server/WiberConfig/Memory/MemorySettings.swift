/// The sizes that a configuration states, in bytes; ``MemoryPlan`` chooses those that are `nil`.
package struct MemorySettings: Equatable, Sendable {
    /// The setting `memory`.
    var total: Int?
    var ids, subjects, timesToLive, consumers: Int?
    /// The setting `client_memory`, which a reload can change.
    package var clients: Int?
    /// The setting `archive.cache`, or zero without an archive.
    var archive: Int? = 0

    /// Creates settings that state nothing.
    package init() {}
}
