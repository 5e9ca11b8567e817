import WiberBackup
import WiberBase
import WiberTopic

/// Checks that an expired message is in the archive, unchanged, when its expiry is committed.
///
/// Deleted messages must not be archived.
extension SafetyChecker {
    /// Checks the archive for the messages `start..<end` of the topic `short`, which have just
    /// expired.
    func checkArchive(_ view: GroupID, from start: UInt64, to end: UInt64, _ world: World) {
        guard world.settings.archives, let topic = world.history.topics["short"] else { return }
        // Purged messages are not archived.
        var next = max(start, world.purged.rawValue)
        while next < end {
            guard let found = world.archive.part(view, Sequence(next), before: Sequence(end)),
                found.0.from.rawValue == next
            else {
                require(
                    topic.deleted[next] != nil,
                    "archive",
                    "message \(next) of topic short has expired but is not in the archive"
                )
                if violation != nil { return }
                next += 1
                continue
            }
            let (part, bytes) = found
            do throws(BackupError) {
                let object = try ArchiveObject(bytes, part.name, view)
                let texts = Dictionary(
                    uniqueKeysWithValues: object.messages.map { ($0.sequence.rawValue, $0) }
                )
                for sequence in next...part.through.rawValue {
                    check(texts[sequence], sequence, topic, part)
                    if violation != nil { return }
                }
            } catch {
                return require(false, "archive", "\(part.name) of topic short is damaged: \(error)")
            }
            next = part.through.rawValue + 1
        }
    }

    private func check(
        _ message: ImportedMessage?,
        _ sequence: UInt64,
        _ topic: ClientHistory.Topic,
        _ part: ArchivePart
    ) {
        guard let message else {
            return require(
                topic.deleted[sequence] != nil,
                "archive",
                "\(part.name) of topic short is missing message \(sequence)"
            )
        }
        let payload = message.body.withUnsafeBytes { bytes in
            (try? MessageBody.decode(bytes)).map { Array($0.payload) }
        }
        require(
            topic.deleted[sequence] == nil && payload == topic.texts[sequence],
            "archive",
            "\(part.name) of topic short has a different message \(sequence)"
        )
    }
}
