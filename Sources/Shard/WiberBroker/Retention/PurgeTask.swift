import WiberBase
import WiberCluster
import WiberTopic

/// A command that deletes messages, and its progress.
struct PurgeTask {
    enum Work {
        /// Deletes all messages before a sequence.
        case head(Sequence)
        /// Deletes one message.
        ///
        /// `isReading` is set while a disk read determines its size.
        case message(Sequence, isReading: Bool)
        /// Deletes one message, and erases its body on every replica.
        case erasure(Sequence, ErasureStage)
        /// Deletes the messages whose subjects match a pattern.
        case subject(SubjectPurge, SubjectPurge.Progress)
        /// Deletes nothing, and replies with this error message.
        case refused(CommandRefusal)
    }

    /// The progress of an erasure.
    enum ErasureStage: Equatable {
        case waiting
        /// A disk read is determining the size of the message.
        case reading
        /// The erasure is queued for the next chunk, or is already in the log.
        case decided
        /// The erasure is committed, and this entry lists it for standbys.
        case listed(LogIndex)
    }

    /// The additions to an erasure of a message that has copies.
    struct Options {
        /// The deleted messages that are erased first.
        var deleted: DeletedMessages?
        /// The text of the reply, which names the copies that may remain.
        var warning = ""
    }

    let origin: CommandOrigin
    var work: Work
    /// The token of the read that confirms this node's leadership, or `nil` once it is confirmed.
    ///
    /// A purge that finds no messages commits no entry, so a deposed leader would not notice that
    /// its state is stale (docs/design/reads.md#linearizable-reads).
    var confirmation: UInt64?
    let options: Options

    /// The messages that must go before a single message does; `nil` until they are first sought.
    var replaced: ReplacedMessages?
    /// The last round in which a purge by subject has taken a step.
    var round: UInt64?
    /// The read of the index files that its last step has started.
    var read: IndexRead?
}
