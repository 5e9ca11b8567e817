import Glibc
import Testing

extension EndToEnd {
    /// Each node has its own ext4 file system, which loses unsynced data in a power cut.
    @Suite("Failure: power cuts")
    struct PowerCutTests {
        @Test func `a power cut of the whole cluster loses nothing that was acknowledged`() throws {
            let cluster = try Cluster.started(nodes: 3, volumeSize: 1_024)
            let count = Settings.powerCuts
            try Load.run("\(count) power cuts of the whole cluster", on: cluster) { load in
                for round in 0..<count {
                    for _ in 0..<2 { try load.flow() }
                    try cutAll(cluster, isKilledFirst: round % 2 == 1)
                    try cluster.startAll()
                    try load.expectLast(at: cluster.nodes[round % 3])
                }
            }
        }

        /// One node lags, a second loses power, and the third is then frozen.
        ///
        /// The first two form a majority, so only the second node's disk can preserve the
        /// acknowledged messages.
        @Test func `a node still has its acknowledged entries when it votes after a power cut`()
            throws
        {
            let cluster = try Cluster.started(nodes: 3, volumeSize: 1_024)
            let count = Settings.powerCuts
            try Load.run(
                "\(count) power cuts of one node",
                on: cluster,
                publishers: 3,
                patience: .milliseconds(500)
            ) { load in
                for round in 0..<count { try cutOne(of: cluster, load, round: round) }
            }
        }

        private func cutAll(_ cluster: Cluster, isKilledFirst: Bool) throws {
            if !isKilledFirst { for node in cluster.nodes { try node.volume?.cutPower() } }
            for node in cluster.nodes { node.process?.signal(SIGKILL) }
            if isKilledFirst { for node in cluster.nodes { try node.volume?.cutPower() } }
            for node in cluster.nodes { try node.endPowerCut() }
        }

        private func cutOne(of cluster: Cluster, _ load: Load, round: Int) throws {
            let leader = try cluster.leader(of: Load.topic)
            let followers = cluster.others(than: leader).shuffled()
            let behind = followers[0]
            let (victim, third) =
                round % 2 == 0 ? (leader, followers[1]) : (followers[1], leader)
            behind.process?.signal(SIGSTOP)
            defer { for node in cluster.nodes { node.process?.signal(SIGCONT) } }
            try load.flow()
            try victim.cutPower()
            third.process?.signal(SIGSTOP)
            behind.process?.signal(SIGCONT)
            try victim.startAndWait()
            try load.expectLast(at: round % 4 < 2 ? behind : victim)
            try load.flow()
            third.process?.signal(SIGCONT)
            try third.waitUntilReady()
        }
    }
}
