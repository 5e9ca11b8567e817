import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

/// The mix of faults in a run.
///
/// Focused scenarios inject many faults of a few kinds, to find bugs that need a rare order of
/// events.
package enum Scenario: String, CaseIterable, Sendable {
    /// A random mix of all general faults.
    case swarm
    /// Power cuts, failed syncs, and crashes in the middle of writes.
    case power
    /// Disk corruption, either on one node until it is repaired, or in a different entry on each
    /// replica.
    case damage
    /// Leader crashes and partitions, with clocks that differ.
    case leaders
    /// Crashes with immediate restarts, under heavy load.
    case restarts
    /// Lost disks together with crashes and partitions, often while the cluster forms.
    case wipes
    /// Long outages and corruption while retention advances, so that nodes need snapshots.
    case absences
    /// Topic moves, creations and deletions, with crashes and network faults.
    case moves
    /// Like ``moves``, with corruption on one node at a time.
    case repairs
    /// Deletions from the middle of a topic, with crashes, network faults and corruption.
    case removals
    /// Some subjects are written rarely, so that their messages are relocated, with erasures,
    /// crashes and outages.
    case relocations
    /// Nodes join, leave and are replaced, with crashes and network faults.
    case nodes
    /// Like ``nodes``, with corruption on one node at a time.
    case turnover
    /// Upgrades and downgrades, with membership changes, crashes and network faults.
    case upgrades
    /// Occasional use of topics that are deleted when idle, while their leaders are cut off.
    case idleExpiry = "visits"
    /// Backups, restores and disk quotas, while NATS clients publish with conditions and rollups.
    case operations
    /// A minority of the clocks is wrong and jumps, with crashes and network faults.
    ///
    /// Clients use event times, TTLs and causal headers.
    case clocks
    /// NATS clients use consumers, with crashes, network faults, moves and deletions.
    case consumers
    /// Like ``consumers``, with work-queue or interest retention.
    case queues
    /// Slow workers share a work queue whose leader changes often.
    case handovers
    /// Mirrors and sources copy topics, with the faults of ``consumers`` and crashes in writes.
    case copies
    /// Topics come, move and go, with long outages and corruption, so that nodes need checkpoints.
    case metadata
    /// NATS clients use delays, schedules, atomic batches, fast ingest and counters.
    case features

    /// Four accounts use the same names, while reloads add and withdraw their imports.
    case accounts

    /// MQTT devices move between nodes, and reconnect during partitions and freezes.
    case mqtt

    /// Like ``accounts``, with a second cluster behind a leaf node connection and a remote.
    ///
    /// The clusters copy each other's topics over a link that fails and slows down, and the second
    /// one is reinstalled with a wrong clock.
    case regions

    /// Clients of several accounts publish, pull and follow topics through the application port.
    case http

    /// The devices of ``mqtt`` and the clients of ``http`` share a cluster, and exchange messages.
    case mixed
    /// A careless operator switches an account between two clusters, while clients use both.
    case failover
    /// An event store and two buckets outgrow `subject_memory`, while their index files are damaged.
    case index
    /// Tenants publish, cancel and retry the jobs of queues, whose workers fail, stall and die.
    ///
    /// In every third seed, all disks fill up now and then, and so they do in ``redrives`` and
    /// ``workflows``.
    case jobs
    /// An admin adds and removes stored users, while clients log in with current and old passwords.
    case users
    /// Slow nodes have hundreds of topics and consumers, and their work takes time.
    case scale
    /// SQS clients share queues with a NATS worker, while keys are forged and dropped.
    case sqs
    /// Jobs move to dead-letter queues and back, while the queues fill up and are backed up.
    case redrives
    /// Restarts and drains gather the leaders of many topics, while an operator chooses some leaders.
    case spread
    /// One node at a time starts from an older copy of its disk, while topics come, move and go.
    case rollbacks
    /// Jobs wait for the lower steps of their workflows or replace others, while operators intervene.
    case workflows

    /// The kinds of fault, weighted by how often each is listed, or `nil` if the seed chooses them.
    var kinds: [Fault.Kind]? {
        switch self {
        case .swarm: nil
        case .power: [.powerCut, .powerCut, .powerCut, .powerCutAll, .crashAtEffect, .failedSync]
        case .damage:
            [
                .rot, .rot, .rot, .staleSector, .misdirected, .lostEnd, .lostFile, .kill, .kill,
                .powerCut, .hungDisk, .isolate, .lostPromise, .lostTail, .lostTail, .rotEverywhere,
                .rotAlone,
            ]
        case .leaders:
            [
                .kill, .isolate, .oneWay, .pause, .stall, .stall, .clockJump, .crashAtEffect,
                .transfer,
            ]
        case .restarts: [.kill, .kill, .kill, .shutdown, .reset, .slowDisk, .crashLoop]
        case .wipes: [.wipe, .wipe, .lostFounder, .kill, .isolate, .powerCut, .reset]
        case .absences:
            [
                .kill, .kill, .isolate, .isolate, .pause, .powerCut, .crashAtEffect, .hungDisk,
                .rot, .rot, .lostEnd, .lostFile, .cutAtInstall,
            ]
        case .moves:
            [
                .move, .move, .move, .move, .move, .scratch, .drain, .purge, .kill, .kill, .isolate,
                .pause, .powerCut, .crashAtEffect, .transfer, .reset, .stall, .cutAtInstall,
                .split,
            ]
        case .metadata:
            [
                .scratch, .scratch, .scratch, .move, .move, .move, .kill, .kill, .isolate, .isolate,
                .pause, .powerCut, .powerCutAll, .crashAtEffect, .failedSync, .transfer, .shutdown,
                .cutAtInstall, .rot, .lostEnd, .lostFile,
            ]
        case .repairs:
            [
                .move, .move, .move, .move, .scratch, .drain, .purge, .kill, .kill, .isolate,
                .pause,
                .powerCut, .crashAtEffect, .transfer, .reset, .cutAtInstall, .rot, .rot, .rot,
                .staleSector, .misdirected, .lostEnd, .lostFile, .lostFile,
            ]
        case .nodes:
            [
                .addNode, .addNode, .addNode, .removeNode, .removeNode, .replaceNode,
                .replaceNode, .loseNode, .kill, .kill, .isolate, .pause, .powerCut, .crashAtEffect,
                .transfer, .reset, .stall, .split, .shutdown,
            ]
        case .turnover:
            [
                .addNode, .addNode, .addNode, .removeNode, .removeNode, .replaceNode,
                .replaceNode, .loseNode, .kill, .kill, .isolate, .pause, .powerCut, .crashAtEffect,
                .transfer, .reset, .cutAtInstall, .rot, .rot, .rot, .staleSector, .misdirected,
                .lostEnd, .lostFile, .lostFile,
            ]
        case .upgrades:
            [
                .upgrade, .upgrade, .upgrade, .upgrade, .downgrade, .downgrade, .kill, .isolate,
                .pause, .powerCut, .powerCut, .crashAtEffect, .transfer, .reset, .stall, .split,
                .shutdown, .addNode, .addNode, .replaceNode, .removeNode,
            ]
        case .idleExpiry:
            [
                .idleExpiry, .idleExpiry, .idleExpiry, .idleExpiry, .idleExpiry, .idleExpiry,
                .stall, .stall, .isolate, .isolate,
                .oneWay, .split, .partial, .kill, .pause, .powerCut, .transfer, .reset, .clockJump,
                .hungDisk,
            ]
        case .operations:
            [
                .backup, .backup, .backup, .backup, .quota, .quota, .purge, .kill, .kill, .isolate,
                .pause, .powerCut, .crashAtEffect, .transfer, .reset, .stall, .fullDisk, .rot,
                .lostFile,
            ]
        case .clocks:
            [
                .clockJump, .clockJump, .clockJump, .kill, .kill, .powerCut, .powerCutAll, .pause,
                .isolate, .oneWay, .split, .partial, .stall, .reset, .transfer, .transfer,
            ]
        case .consumers, .queues: Self.consumerKinds
        case .copies: Self.consumerKinds + [.crashInWrite, .crashInWrite, .crashInWrite]
        case .handovers:
            [
                .transfer, .transfer, .transfer, .transfer, .transfer, .transfer, .shutdown, .kill,
                .crashInWrite, .powerCut, .isolate, .move,
            ]
        case .relocations:
            [
                .remove, .remove, .remove, .remove, .remove, .kill, .kill, .kill, .isolate,
                .isolate, .pause, .powerCut, .powerCutAll, .crashAtEffect, .crashInWrite, .shutdown,
                .transfer, .cutAtInstall,
            ]
        case .features, .accounts, .regions, .http:
            [
                .kill, .kill, .powerCut, .powerCutAll, .crashAtEffect, .shutdown, .pause, .isolate,
                .isolate, .oneWay, .split, .partial, .reset, .stall, .hungDisk, .fullDisk,
                .cutAtInstall, .transfer, .transfer, .transfer, .move, .move,
            ]
        case .failover:
            [
                .kill, .kill, .powerCut, .crashAtEffect, .shutdown, .pause, .isolate, .oneWay,
                .partial, .partial, .reset, .stall, .hungDisk, .transfer, .transfer,
            ]
        case .mqtt, .mixed:
            [
                .pause, .pause, .pause, .isolate, .isolate, .oneWay, .partial, .stall, .stall,
                .stall, .reset, .kill, .kill, .powerCut, .crashAtEffect, .shutdown, .hungDisk,
                .transfer, .transfer, .transfer, .transfer, .move,
            ]
        case .index: Self.indexKinds
        case .rollbacks: Self.rollbackKinds
        case .jobs, .workflows: Self.jobKinds + [.fullDisk]
        case .sqs: Self.jobKinds + [.clockJump, .clockJump]
        case .redrives: Self.jobKinds + [.clockJump, .clockJump, .fullDisk]
        case .users: Self.userKinds
        case .spread: [.shutdown, .shutdown, .kill, .powerCut, .pause, .isolate, .partial, .drain]
        case .scale: [.kill, .kill, .pause, .pause, .pause, .isolate, .partial, .reset, .shutdown]
        case .removals:
            [
                .remove, .remove, .remove, .remove, .remove, .purge, .kill, .kill, .isolate, .pause,
                .powerCut, .powerCutAll, .crashAtEffect, .transfer, .reset, .stall, .rot, .rot,
                .lostFile, .cutAtInstall,
            ]
        }
    }

    private static let consumerKinds: [Fault.Kind] = [
        .kill, .kill, .powerCut, .powerCutAll, .crashAtEffect, .shutdown, .pause, .isolate,
        .isolate, .oneWay, .split, .partial, .reset, .stall, .hungDisk, .fullDisk,
        .cutAtInstall, .transfer, .transfer, .move, .move, .remove, .remove, .remove,
        .purge, .purge,
    ]

    private static let indexKinds: [Fault.Kind] = [
        .indexDamage, .indexDamage, .indexDamage, .indexDamage, .crashInIndex, .crashInIndex, .kill,
        .powerCut, .powerCutAll, .shutdown, .pause, .isolate, .isolate, .isolate, .oneWay, .partial,
        .stall, .slowDisk, .fullDisk, .transfer, .transfer, .transfer,
    ]

    private static let rollbackKinds: [Fault.Kind] = [
        .rollback, .rollback, .rollback, .rollback, .rollback, .rollback, .move, .scratch, .kill,
        .powerCut, .crashAtEffect, .pause, .isolate, .reset, .transfer,
    ]

    private static let jobKinds: [Fault.Kind] = [
        .kill, .kill, .powerCut, .powerCutAll, .crashAtEffect, .shutdown, .pause, .isolate,
        .isolate, .oneWay, .split, .partial, .reset, .stall, .stall, .hungDisk, .cutAtInstall,
        .transfer, .transfer, .transfer, .move,
    ]

    private static let userKinds: [Fault.Kind] = [
        .kill, .kill, .powerCut, .powerCut, .powerCutAll, .crashAtEffect, .shutdown, .pause,
        .isolate, .isolate, .isolate, .oneWay, .partial, .reset, .stall, .cutAtInstall, .wipe,
        .loseNode, .loseNode,
    ]

    /// Whether a second cluster with the same accounts can be the standby of the first.
    var hasTwin: Bool { self == .failover || self == .users }

    /// Whether topics move between a fixed set of nodes.
    var hasMoves: Bool {
        [.moves, .repairs, .copies, .metadata, .features, .accounts, .mqtt, .regions].contains(self)
            || hasConsumers || hasApps
            || [.jobs, .sqs, .redrives, .spread, .rollbacks, .workflows].contains(self)
    }

    /// Whether MQTT devices connect.
    var hasDevices: Bool { self == .mqtt || self == .mixed }

    /// Whether clients use the application port.
    var hasApps: Bool { self == .http || self == .mixed }

    /// Whether NATS clients use consumers.
    var hasConsumers: Bool { self == .consumers || self == .queues || self == .handovers }

    /// Whether the topic `keys` exists, which has several subjects.
    var hasKeys: Bool {
        [.removals, .relocations, .operations, .clocks, .copies].contains(self) || hasConsumers
    }

    /// Whether every second client uses the NATS protocol.
    var hasNATS: Bool { self == .operations || self == .clocks }

    /// Whether disks are corrupted while topics move.
    var damagesWhatMoves: Bool { [.repairs, .turnover, .metadata].contains(self) }

    /// The typical interval between faults, in nanoseconds, or `nil` if the seed chooses it.
    var pace: UInt64? {
        switch self {
        case .swarm: nil
        case .power, .damage, .restarts, .idleExpiry, .metadata: 500_000_000
        case .moves, .repairs, .removals, .nodes, .turnover, .upgrades, .operations, .clocks,
            .relocations, .handovers, .rollbacks:
            700_000_000
        case .leaders, .wipes, .absences, .consumers, .queues, .copies, .features, .accounts, .mqtt,
            .regions, .http, .mixed, .index, .jobs, .users, .sqs, .redrives, .workflows:
            1_000_000_000
        case .scale: 1_200_000_000
        case .failover: 2_500_000_000
        case .spread: 5_000_000_000
        }
    }

    /// The earliest time of the first fault, in nanoseconds of true time.
    var start: UInt64 { self == .wipes ? 1_010_000_000 : FaultPlan.start }

    /// The typical interval between faults at `time`.
    ///
    /// In ``wipes``, it is short while the cluster forms. In ``spread``, bursts of faults alternate
    /// with quiet times, in which leaders move.
    func pause(at time: UInt64, _ mean: UInt64) -> UInt64 {
        if self == .spread { return time % 12_000_000_000 < 6_000_000_000 ? 500_000_000 : mean }
        return self == .wipes && time < 2_500_000_000 ? 100_000_000 : mean
    }

    /// The maximum duration of a fault, in nanoseconds, or `nil` if it is chosen for each fault.
    var lengthMax: UInt64? {
        switch self {
        case .swarm: nil
        case .power, .damage: 500_000_000
        case .restarts: 100_000_000
        case .leaders, .wipes, .moves, .repairs, .removals, .nodes, .turnover, .upgrades,
            .operations, .clocks, .relocations, .handovers, .failover, .index, .jobs, .users,
            .scale, .sqs, .redrives, .spread, .rollbacks, .workflows:
            2_000_000_000
        case .idleExpiry, .consumers, .queues, .copies, .metadata, .features, .accounts, .regions,
            .http:
            4_000_000_000
        case .mqtt, .mixed: 6_000_000_000
        case .absences: 8_000_000_000
        }
    }

    /// Adapts the seed's settings to this scenario.
    func adjust(_ settings: inout Settings, _ random: inout RandomSource) {
        switch self {
        case .swarm, .power, .damage, .wipes, .idleExpiry: break
        case .leaders:
            for machineIndex in settings.clock.offsets.indices {
                settings.clock.offsets[machineIndex] = Int64(random.draw(0...10_000_000_000))
            }
            settings.workload.pause = 10_000_000...200_000_000
        case .clocks:
            settings.clock.drawMinorityWrong(&random)
            settings.keysTimeToLive = random.pick([1_000_000_000, 3_000_000_000, 8_000_000_000])
            settings.workload.burst = min(settings.workload.burst, 4)
        case .restarts:
            settings.disk.job = 2_000_000...20_000_000
            settings.workload.pause = 5_000_000...100_000_000
        case .upgrades:
            settings.levelsVary = true
            settings.adaptSegmentsToNetwork()
            settings.spares = Int(random.draw(1...4))
            settings.limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
            settings.workload.pause = 10_000_000...200_000_000
        case .nodes, .turnover:
            settings.spares = Int(random.draw(4...7))
            settings.sparesOnlyJoin = random.chance(perMille: 500)
            settings.limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
            settings.workload.pause = 10_000_000...200_000_000
            settings.hasTags = random.chance(perMille: 400)
            settings.adaptSegmentsToNetwork()
        case .repairs, .metadata, .rollbacks:
            // Draining one of three nodes leaves two replicas, which cannot tolerate corruption.
            settings.mayDrain = settings.nodes > 3
            settings.adaptSegmentsToNetwork()
            settings.limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
            settings.workload.pause = 10_000_000...200_000_000
        case .moves:
            settings.limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
            settings.workload.pause = 10_000_000...200_000_000
            settings.hasTags = random.chance(perMille: 400)
            settings.adaptSegmentsToNetwork()
        case .removals: settings.drawForRemovals(&random)
        case .relocations: settings.drawForRelocations(&random)
        case .operations: settings.drawForOperations(&random)
        case .absences:
            settings.limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
            settings.log.segmentSize = 4 << 10
            settings.workload.pause = 10_000_000...100_000_000
            settings.workload.padding = 400
        case .consumers, .copies: settings.drawForConsumers(&random)
        case .queues: settings.drawForQueues(&random)
        case .handovers: settings.drawForHandovers(&random)
        case .features: settings.drawForFeatures(&random)
        case .failover: settings.drawForFailover(&random)
        case .index: settings.drawForIndex(&random)
        case .jobs, .workflows: settings.drawForJobs(&random)
        case .sqs, .redrives: settings.drawForSQS(&random)
        case .users: settings.drawForUsers(&random)
        case .scale: settings.drawForScale(&random)
        case .spread: settings.drawForSpread(&random)
        case .regions:
            settings.drawForFeatures(&random)
            settings.region = .hub
        case .accounts, .mqtt, .http, .mixed:
            settings.drawForConsumers(&random)
            settings.workload.clients = 2
        }
    }
}
