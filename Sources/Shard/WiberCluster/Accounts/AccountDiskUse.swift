import WiberBase
import WiberPeerProtocol

/// The disk space of an account's topics, compared with its limit on storage
/// (docs/design/disk-space.md#measuring-disk-use).
///
/// The limit is exact for messages. All that the topics store together may exceed it by a margin,
/// because clients can neither see nor predict the size of the records around their messages.
package struct AccountDiskUse {
    /// The limit, in bytes.
    private let limit: UInt64
    /// The margin that even the smallest limit gets, in bytes.
    private let slack: UInt64
    private var needed: UInt64 = 0
    private var total: UInt64 = 0

    /// Creates the space of an account without topics.
    package init(limit: UInt64, reclaimBytesMin: UInt64) {
        self.limit = min(limit, .max / 8)
        slack = 8 * reclaimBytesMin
    }

    /// Adds a topic that counts `copies` times.
    mutating func add(_ use: DiskUse, copies: Int) {
        var bytes = use.needed
        if Mutant.onlyMessagesCounted.isOn { bytes = use.messages }
        needed &+= bytes &* UInt64(copies)
        total &+= use.total &* UInt64(copies)
    }

    /// Whether the topics should free their dead entries without waiting to come to rest.
    package var isPressed: Bool { total > limit + slack }

    /// Whether topics that consist mostly of dead entries must free those before they take more.
    package var isOverrun: Bool { total > 2 * limit + 4 * slack }

    /// The most space that the topics may need before the account is full, in bytes.
    package var neededMax: UInt64 { limit + limit / 2 + slack }

    /// Whether the account must take no more publishes and consumers.
    package var isFull: Bool { needed > neededMax }

    /// Whether it must not even take dead letters, or follow a primary.
    package var isOverfull: Bool { needed > 2 * limit + limit / 2 + slack }

    /// Whether it must take no block of a restore, whose dead entries stay until the restore ends.
    package var refusesRestores: Bool { isExcessive(reclaimable: total) }

    /// Whether one replica has so many dead entries that a backup may not keep them any longer.
    package func isExcessive(reclaimable bytes: UInt64) -> Bool { bytes > 3 * limit + 8 * slack }
}
