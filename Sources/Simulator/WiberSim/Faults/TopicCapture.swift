import WiberBackup
import WiberBase
import WiberShardContext

/// The backup of one topic.
struct TopicCapture {
    let name: String
    let topic: TopicBlock
    /// The blocks after the first one.
    private(set) var blocks: [[UInt8]] = []

    /// Reads a backup through one machine, and passes on `nil` if that fails.
    static func take(
        of name: String,
        on machineIndex: Int,
        _ world: World,
        then: @escaping (TopicCapture?) -> Void
    ) {
        world.ask(machineIndex, .beginBackup(topic: name)) { world, outcome in
            guard case .block(let session, let block, _) = outcome else { return then(nil) }
            do throws(BackupError) {
                let topic: TopicBlock = try TopicBlock(try Block.decode(block[...]))
                TopicCapture(name: name, topic: topic).read(session, machineIndex, world, then)
            } catch {
                world.checker.require(false, "backup", "\(name): \(error)")
            }
        }
    }

    private func read(
        _ session: UInt64,
        _ machineIndex: Int,
        _ world: World,
        _ then: @escaping (TopicCapture?) -> Void
    ) {
        world.ask(machineIndex, .readBackup(session)) { world, outcome in
            guard case .block(_, let block, let isLast) = outcome else { return then(nil) }
            var longer: TopicCapture = self
            longer.blocks.append(block)
            isLast ? then(longer) : longer.read(session, machineIndex, world, then)
        }
    }
}
