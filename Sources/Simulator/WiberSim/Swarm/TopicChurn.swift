import WiberBase
import WiberShardContext

/// Creates and deletes topics in quick succession, so that the meta log gets checkpoints.
enum TopicChurn {
    /// Schedules the commands of the next two seconds, each on a random machine.
    static func start(_ fault: Fault, in world: World, _ random: inout RandomSource) {
        for number in 0..<20 {
            let name = "scratch-\(random.draw(0...4))"
            let command: AdminCommand =
                number.isMultiple(of: 2)
                ? .createTopic(TopicConfiguration(name: name, replicas: 3))
                : .deleteTopic(name: name)
            let token = UInt64(fault.number * 20 + number) + 39 << 32
            let machineIndex = random.index(below: world.machines.count)
            world.after(random.draw(0...2_000_000_000)) { world in
                guard world.machines[machineIndex].core != nil else { return }
                world.whenResumed(machineIndex) { $0.handle(machineIndex, .admin(token, command)) }
            }
        }
    }
}
